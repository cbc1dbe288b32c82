"""A copy in PySyncObj, which is also a member of its Raft group. Takes the orders of kvorum-process.mjs."""
import json
import random
import sys
import threading
import time

from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, replicated

TEXT = "x" * 100


class Tally(SyncObj):
    def __init__(self, address, others, conf):
        super().__init__(address, others, conf)
        self.calls = 0
        self.sum = 0
        self.text = ""

    @replicated
    def add(self, amount, text):
        self.calls += 1
        self.sum += amount
        self.text = text

    @replicated
    def totals(self):
        return {"calls": self.calls, "sum": self.sum}


class Orders:
    def __init__(self):
        self.tally = None
        self.done = {"calls": 0, "sum": 0}

    def join(self, address, others, files, settings):
        conf = SyncObjConf(journalFile=files + ".journal", fullDumpFile=files + ".dump", **settings)
        self.tally = Tally(address, others, conf)
        self.totals()

    def callCopy(self, seconds, callers):
        """Closed loops of callbacks, which all run in the library's thread."""
        began, before = time.monotonic(), self.done["calls"]
        ended = threading.Semaphore(0)
        failures = []

        def call():
            amount = 1 + random.getrandbits(20)

            def answered(_result, failure):
                if failure != FAIL_REASON.SUCCESS:
                    failures.append(failure)
                    return ended.release()
                self.done["calls"] += 1
                self.done["sum"] += amount
                return call() if time.monotonic() < began + seconds else ended.release()

            self.tally.add(amount, TEXT, callback=answered)

        for _ in range(callers):
            call()
        for _ in range(callers):
            if not ended.acquire(timeout=seconds + 60):
                sys.exit("PySyncObj has not answered a call for a minute.")
        if failures:
            sys.exit(f"PySyncObj failed {len(failures)} calls, with FAIL_REASON {failures[0]}.")
        return {"calls": self.done["calls"] - before, "seconds": time.monotonic() - began}

    def acknowledged(self):
        return self.done

    def totals(self):
        return self.tally.totals(sync=True, timeout=60)


orders = Orders()
for line in sys.stdin:
    order, *args = json.loads(line)
    print(json.dumps(getattr(orders, order)(*args)), flush=True)

/**
 * Interrupts code that holds the event loop. The main thread numbers what it runs in shared memory. A second thread looks at the number,
 * and when it stands still has V8 call back in the middle of that code, through an inspector session within the process (no port is opened).
 */
import { existsSync, readFileSync } from "node:fs";
import { isMainThread, Worker } from "node:worker_threads";
import type { Millis } from "../core/machine.ts";

interface Watched {
  /** Processor time that it has used, counted from the first interrupt. */
  onBusy(milliseconds: Millis): void;
  onExit(): void;
}

const TICK_MS = 50;
/** What counts at most between two interrupts. A garbage collection or a frozen virtual machine allows none, so either counts once. */
const MOST_PER_TICK_MS = 4 * TICK_MS;
/** After so many ticks without work the thread sleeps until it is woken. */
const IDLE_TICKS = 20;

/** Cells of the shared memory. `RUN`: the number of what runs, negative once it has ended. */
const RUN = 0;
const ASLEEP = 1;

/** As text, since a thread's file would have to be JavaScript also where the rest runs as TypeScript. */
const THREAD = `
const { workerData: { cells, hook } } = require("node:worker_threads");
let seen = 0;
function watch() {
  for (let idle = 0; ; ) {
    if (idle < ${IDLE_TICKS}) Atomics.wait(cells, ${ASLEEP}, 0, ${TICK_MS});
    else {
      Atomics.store(cells, ${ASLEEP}, 1);
      if (Atomics.load(cells, ${RUN}) === seen) Atomics.wait(cells, ${ASLEEP}, 1, 10_000);
      Atomics.store(cells, ${ASLEEP}, 0);
    }
    const run = Atomics.load(cells, ${RUN});
    if (run === seen && run > 0) break;
    idle = run === seen ? idle + 1 : 0;
    seen = run;
  }
  const session = new (require("node:inspector").Session)();
  session.connectToMainThread();
  const alive = setInterval(() => {}, 60_000);
  session.post("Runtime.evaluate", { expression: "globalThis[Symbol.for('" + hook + "')](" + seen + ")" }, () => {
    clearInterval(alive);
    setImmediate(() => {
      session.disconnect();
      watch();
    });
  });
}
watch();`;

const THREAD_STAT = "/proc/thread-self/stat";
const MS_PER_JIFFY = 10;

/** Without the kernel's time, which grows when the machine swaps. Of this thread where the system tells, else of the process. */
function userTime(): Millis {
  if (!existsSync(THREAD_STAT)) return process.cpuUsage().user / 1000;
  const stat = readFileSync(THREAD_STAT, "latin1");
  return Number(stat.slice(stat.lastIndexOf(")") + 2).split(" ")[11]) * MS_PER_JIFFY;
}

class Watchdog {
  readonly #cells = new Int32Array(new SharedArrayBuffer(8));
  #isStarted = false;
  #run = 0;
  #watched: Watched | null = null;
  #busy = { run: 0, userTime: 0, total: 0 };
  /** Hears why stalls are not noticed. */
  onProblem: (problem: string) => void = () => undefined;

  constructor() {
    this.#cells[ASLEEP] = 1;
  }

  enter(watched: Watched): void {
    this.#watched = watched;
    this.#run = (this.#run & 0xfff_ffff) + 1;
    this.#cells[RUN] = this.#run;
    if (this.#cells[ASLEEP] === 1) this.#wake();
  }

  leave(): void {
    this.#watched = null;
    this.#cells[RUN] = -this.#run;
  }

  #wake(): void {
    Atomics.store(this.#cells, ASLEEP, 0);
    Atomics.notify(this.#cells, ASLEEP);
    if (this.#isStarted) return;
    this.#isStarted = true;
    process.prependListener("exit", () => this.#watched?.onExit());
    try {
      this.#startThread();
    } catch (error) {
      this.onProblem(String(error));
    }
  }

  #startThread(): void {
    if (!isMainThread || !process.features.inspector)
      throw new Error("it needs the main thread of a Node with the inspector");
    // A process may have loaded several copies of Kvorum.
    const hook = `kvorum.watchdog.${process.hrtime.bigint()}`;
    Object.defineProperty(globalThis, Symbol.for(hook), { value: (run: number) => this.#interrupt(run) });
    new Worker(THREAD, { eval: true, execArgv: [], env: {}, workerData: { cells: this.#cells, hook } })
      .on("error", (error) => this.onProblem(String(error)))
      .unref();
  }

  #interrupt(run: number): void {
    if (run !== this.#run || this.#watched === null) return;
    try {
      const before = this.#busy;
      const total =
        before.run === run ? before.total + Math.min(MOST_PER_TICK_MS, userTime() - before.userTime) : 0;
      this.#watched.onBusy(total);
      this.#busy = { run, total, userTime: userTime() };
    } catch (error) {
      // The inspector would swallow it.
      this.onProblem(String(error));
    }
  }
}

/** One for all nodes of the process. Its thread starts with the first request. */
export const watchdog = new Watchdog();

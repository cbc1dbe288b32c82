/** Bugs of the data types and of the state machine that runs their commands. */
import type { PlantedBug } from "../bug.ts";

export const DATA_BUGS: readonly PlantedBug[] = [
  {
    name: "expiry-by-local-clock",
    breaks:
      "A read that meets a value which has expired by its node's clock does not wait until the log says so too.",
    file: "apply.ts",
    find: `if (context.early > 0) return { type: "early", time: context.early };`,
    replace: `if (context.early < 0) return { type: "early", time: context.early };`,
    scenarios: ["expiry"],
  },
  {
    name: "expiry-when-the-log-says-so",
    breaks: "A read shows values that have expired for as long as no log entry has a later time.",
    file: "apply.ts",
    find: `context.beginRead(now);`,
    replace: `context.beginRead(0);`,
    scenarios: ["expiry-on-time"],
  },
  {
    name: "old-expiry-stays",
    breaks: "A value that is written without an expiry keeps that of the value it replaces.",
    file: "keys.ts",
    find: `const header = newHeader(STRING, context.version, expiry, value.length);`,
    replace: `const kept = expiry === 0 && old !== undefined ? expireAt(old) : expiry;
  const header = newHeader(STRING, context.version, kept, value.length);`,
    scenarios: ["expiry"],
  },
  {
    name: "watch-not-checked",
    breaks: "EXEC does not look whether a watched key has changed: compare-and-set decides by a stale value.",
    file: "apply.ts",
    find: `if (atStart && !this.#unchanged(operation.watched)) {`,
    replace: `if (atStart && !this.#unchanged(operation.watched.slice(1))) {`,
    scenarios: ["partitions"],
  },
  {
    name: "setnx-forgets-the-condition",
    breaks: "SETNX says that the key exists, and sets it all the same.",
    file: "strings.ts",
    find: `if (findKeyToReplace(records, context, key) !== undefined) return 0;
  storeString(records, context, key, undefined, value, 0);
  return 1;`,
    replace: `const old = findKeyToWrite(records, context, key);
  storeString(records, context, key, old, value, 0);
  return old === undefined ? 1 : 0;`,
    scenarios: ["partitions"],
  },
  {
    name: "transaction-in-pieces",
    breaks: "The commands of a transaction are ordered one by one: others come between them.",
    file: "requests.ts",
    find: `if (groups.length === 1 && !calls.some(isPrepared))
      this.submit(groups[0]!, transaction, true, options, answered);`,
    replace: `const replies = [];
    const next = () => {
      if (replies.length === calls.length) return done(replies, null);
      this.submit(groups[0]!, { kind: "command", ...calls[replies.length] }, true, options, (reply) => {
        if (reply instanceof Failure) return done(failureReply("unknown"), null);
        replies.push(reply);
        next();
      });
    };
    if (groups.length === 1 && !calls.some(isPrepared)) next();`,
    scenarios: ["transactions"],
  },
  {
    name: "transaction-loses-its-end",
    breaks: "The last write of a longer transaction is not done.",
    file: "apply.ts",
    find: `this.#collected.push(this.#reply);`,
    replace: `this.#collected.push(this.#reply);
      if (this.#collected.length === 3 && operation.calls[3]?.spec.access === "write") this.#collected.push(null);`,
    scenarios: ["transactions"],
  },
  {
    name: "repeat-done-again",
    breaks: "What a session sends again is done again: its replies are remembered and never looked for.",
    file: "remembered.ts",
    find: `return remembered === undefined ? undefined : decodeKept(remembered, 0);`,
    replace: `return remembered === undefined || sequence > 1 ? undefined : decodeKept(remembered, 0);`,
    scenarios: ["retries"],
  },
  {
    name: "acknowledged-done-again",
    breaks: "What a session has acknowledged is forgotten, and done again when a late repetition comes.",
    file: "remembered.ts",
    find: `if (sequence < acknowledged) return ACKNOWLEDGED;`,
    replace: `if (sequence < 0) return ACKNOWLEDGED;`,
    scenarios: ["retries"],
  },
  {
    name: "snapshot-without-replies",
    breaks: "A snapshot has the sessions and not the replies that they remember.",
    file: "snapshot-export.ts",
    find: `writer.add(space, idOf(key), value);`,
    replace: `if (space === "s") {
      // Keeps the expiry and the acknowledged number, two varints.
      let end = 0;
      for (let left = 2; left > 0; end++) if (value[end]! < 0x80) left--;
      writer.add(space, idOf(key), value.subarray(0, end));
    } else if (!space.startsWith("r")) writer.add(space, idOf(key), value);`,
    scenarios: ["retries-after-snapshots", "retries", "snapshots"],
  },
  {
    name: "watch-skips-an-event",
    breaks: "A watch that is resumed begins one event too late.",
    file: "history.ts",
    find: `if (event.revision <= revision) {`,
    replace: `if (event.revision <= revision + 1 && revision > 0) {`,
    scenarios: ["watching"],
  },
  {
    name: "compaction-unnoticed",
    breaks: "The history forgets its oldest events, and does not say so.",
    file: "history.ts",
    find: `this.#start = Math.max(this.#start, varintAt(bytes, this.#head + 4));`,
    replace: `varintAt(bytes, this.#head + 4);`,
    scenarios: ["watching"],
  },
  {
    name: "restored-history-is-whole",
    breaks: "After a restart or a snapshot, the empty history claims to know everything that ever happened.",
    file: "shard-state.ts",
    find: `state.history.begin(state.version);`,
    replace: ``,
    scenarios: ["watching"],
  },
];

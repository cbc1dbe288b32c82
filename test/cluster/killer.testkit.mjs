/**
 * Preloaded into a node: GET and INCR of the key `killer:KIND` harm it. Each time is a line in the file that
 * `?tally=` names.
 */
import { appendFileSync } from "node:fs";

const { commandNamed } = await import(
  new URL("../../dist/data/shard/command-table.js", import.meta.url).href
);
const tally = new URL(import.meta.url).searchParams.get("tally");

const KILLS = {
  throw() {
    throw new TypeError("planted");
  },
  exit: () => process.exit(3),
  abort: () => process.kill(process.pid, "SIGKILL"),
  loop() {
    for (;;);
  },
  exhaust() {
    for (const hoard = []; ;) hoard.push({ text: String(Math.random()) });
  },
  /** Not the request's doing: the process is stopped in the middle of it. */
  stop: () => process.kill(process.pid, "SIGSTOP"),
  /** Nor this: it does not get the processor, or waits for the disk. */
  starve: () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1200),
};

for (const spec of ["get", "incr"].map(commandNamed)) {
  const { run } = spec;
  spec.run = (records, args, context) => {
    const [prefix, kind] = Buffer.from(args[0]).toString().split(":");
    if (prefix === "killer") {
      appendFileSync(tally, `${spec.name} ${kind}\n`);
      KILLS[kind]();
    }
    return run(records, args, context);
  };
}

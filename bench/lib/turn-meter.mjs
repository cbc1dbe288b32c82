/**
 * Loaded into a node by `--import`: how much processor time the main thread took at once, at most. Taken every
 * millisecond from /proc/self, so that other processes on the machine do not count; turns that follow each other
 * within a millisecond are one. A message to the process asks for the longest since the last one.
 */
import { readFileSync } from "node:fs";

const PATH = `/proc/self/task/${process.pid}/schedstat`;
const used = () => Number(readFileSync(PATH, "latin1").split(" ")[0]) / 1e6;

let longest = 0;
let last = used();
setInterval(() => {
  const now = used();
  longest = Math.max(longest, now - last);
  last = now;
}, 1).unref();
process.on("message", () => {
  process.send?.(longest);
  longest = 0;
});
process.channel?.unref();

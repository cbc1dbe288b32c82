/** Takes a sample every second, when the process wakes anyway, and serves the samples to other nodes. */
import type { Node } from "../../node/node.ts";
import { inPeriods } from "../../io/world/in-periods.ts";
import type { LoopLag } from "../../io/world/loop-lag.ts";
import { processMemory } from "../../io/world/process-memory.ts";
import { Archive, type Window } from "./archive.ts";
import { RESOLUTIONS } from "./series.ts";

export const HISTORY_INQUIRY = "history";

export function recordHistory(node: Pick<Node, "takeVitals" | "inquiries">, loop: LoopLag): { stop(): void } {
  const [{ step }] = RESOLUTIONS;
  const archive = new Archive();
  node.inquiries.serve(HISTORY_INQUIRY, (window: Window) => archive.read(window));
  node.takeVitals();
  let before = readClocks();
  return inPeriods(step, () => {
    const now = readClocks();
    const memory = processMemory();
    // The middle of the step that has just ended, as timers fire a little early or late.
    archive.add(Date.now() - step / 2, {
      ...node.takeVitals(),
      covered: Math.max(1, now.time - before.time),
      nodes: 1,
      cpu: (now.cpuMicroseconds - before.cpuMicroseconds) / 1000,
      loopDelay: Math.round(10 * loop.takeLongest()) / 10,
      memory: memory.rss,
      heap: memory.heapUsed,
    });
    before = now;
  });
}

function readClocks(): { readonly time: number; readonly cpuMicroseconds: number } {
  const { user, system } = process.cpuUsage();
  return { time: Math.round(performance.now()), cpuMicroseconds: user + system };
}

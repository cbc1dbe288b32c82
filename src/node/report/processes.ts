/** Notes on how a node's process is run: under too low a limit on CPU, or restarted again and again. */
import type { NodeStatus } from "../../api/status.ts";
import { formatBytes } from "../../core/text/quantities.ts";
import type { Finding } from "./in-sync.ts";

/** As in the alert KvorumNodeRestarting. It allows for an upgrade, its rollback and a second attempt. */
const MAX_RESTARTS = 3;

export function processNotes(status: NodeStatus): Finding[] {
  const { name, ready, development, cpuThrottledRatio, recentRestarts = 0, memoryLimitBytes } = status;
  const notes: Finding[] = [];
  if (cpuThrottledRatio !== undefined && ready)
    notes.push({
      code: "cpu-throttled",
      text: `The CPU limit of ${name} stops it in ${Math.round(100 * cpuThrottledRatio)}% of the kernel's periods.`,
      advice:
        "Its requests wait meanwhile. Raise or remove the limit: limits.cpu in Kubernetes, CPUQuota in systemd.",
    });
  if (recentRestarts > MAX_RESTARTS && development !== true) {
    const limit =
      memoryLimitBytes === undefined ? "" : `, under a memory limit of ${formatBytes(memoryLimitBytes)}`;
    notes.push({
      code: "node-restarting",
      text: `${name} has restarted ${recentRestarts} times within an hour${limit}.`,
      advice:
        "Read its log and its supervisor's. If its log just ends, it was killed, most often for lack of memory.",
    });
  }
  return notes;
}

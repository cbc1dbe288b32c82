/** How long a drain without a timeout waits, be it a gateway's or a server's (host/SPEC.md, HS5). */
import type { ClientDriver } from "../../client/driver.ts";
import type { Millis } from "../../core/replication/machine.ts";

const EACH_MS = 20_000;
/** Kubernetes kills a process 30 s after it has asked it to stop. */
const TOGETHER_MS = 25_000;
/** A drain that begins so soon after another belongs to the same stop of the process. */
export const NEXT_DRAIN_MS = 1_000;

interface Stop {
  readonly deadline: Millis;
  openDrains: number;
  lastEndedAt: Millis;
}

const stops = /* @__PURE__ */ new WeakMap<ClientDriver, Stop>();

/** Runs a drain with the given timeout, or else with what the client's earlier drains have left. */
export async function timedDrain(
  driver: ClientDriver,
  timeout: Millis | undefined,
  drain: (timeout: Millis) => Promise<void>,
): Promise<void> {
  if (timeout !== undefined) return drain(timeout);
  const now = driver.clock.now();
  let stop = stops.get(driver);
  if (stop === undefined || (stop.openDrains === 0 && now - stop.lastEndedAt > NEXT_DRAIN_MS))
    stops.set(driver, (stop = { deadline: now + TOGETHER_MS, openDrains: 0, lastEndedAt: now }));
  stop.openDrains++;
  try {
    await drain(Math.max(0, Math.min(EACH_MS, stop.deadline - now)));
  } finally {
    stop.openDrains--;
    stop.lastEndedAt = driver.clock.now();
  }
}

/** A client that starts a server is not stopping, so its next drain has the whole time. */
export function resetDrainTime(driver: ClientDriver): void {
  stops.delete(driver);
}

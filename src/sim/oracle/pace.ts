/** Checks that one slow node costs little: soon, a writer at a healthy node is served at nearly its full pace. */
import type { Millis } from "../../core/replication/machine.ts";
import { ACCEPTED, refused, type Verdict } from "../checkers/verdict.ts";
import type { Scheduler } from "../scheduler.ts";
import type { SimulatedHost } from "../simulated-host.ts";
import { type Probe, ROUND_MS } from "./probes.ts";

const PACE_MS: Millis = 50;
const GRACE_MS: Millis = 6000;
const LEAST_SHARE = 0.9;
/** In a shorter time, a single failover would outweigh all else. */
const SHORTEST_JUDGED_MS: Millis = 8000;

/** Writes while `isSlow`, and skips its turns while it waits for an answer. Returns what gives the verdict. */
export function watchPace(
  scheduler: Scheduler,
  probe: Probe,
  through: SimulatedHost,
  isSlow: () => boolean,
): () => Verdict {
  const from = scheduler.now() + GRACE_MS;
  let [turns, served, waitsUntil] = [0, 0, 0];
  const takeTurn = (): void => {
    if (!isSlow()) return;
    scheduler.after(PACE_MS, takeTurn);
    const now = scheduler.now();
    if (now >= from) turns++;
    if (now < waitsUntil || through.node === null) return;
    waitsUntil = now + ROUND_MS;
    probe.sendThrough(through, () => {
      waitsUntil = 0;
      if (now >= from) served++;
    });
  };
  takeTurn();
  return () =>
    turns * PACE_MS < SHORTEST_JUDGED_MS || served >= LEAST_SHARE * turns
      ? ACCEPTED
      : refused(`one slow node holds up the writes to group ${probe.group} through ${through.name}`, [
          `${served} of ${turns} were served, from ${Math.round(from)} ms on`,
        ]);
}

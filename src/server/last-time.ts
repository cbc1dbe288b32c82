/** `clock.json` notes a node's time, so that its next start can tell whether the machine's clock is plausible. */
import { uptime } from "node:os";
import type { Millis } from "../core/replication/machine.ts";
import { type Disk, DiskError, type World } from "../core/world.ts";
import { decodeChecked, encodeChecked } from "../io/storage/checked-json.ts";
import { bootId } from "../io/world/platform/boot.ts";
import type { Node } from "../node/node.ts";
import type { PlausibleTime } from "../node/options.ts";

const FILE = "clock.json";
const NOTE_EVERY_MS = 60_000;
/** Within one boot the uptime says how much time has passed, but for corrections of the clock. */
const MAX_CORRECTION_MS = 5 * 60_000;
const MAX_DOWNTIME_MS = 90 * 24 * 3_600_000;

interface Boot {
  /** Null: the system does not tell one boot from another. */
  readonly boot: string | null;
  readonly uptime: Millis;
}

const thisBoot = (): Boot => ({
  boot: bootId(),
  uptime: Math.round(uptime() * 1000),
});

/** Undefined: nothing usable was noted. */
export function plausibleTime(
  disk: Pick<Disk, "readNow">,
  now: Boot = thisBoot(),
): PlausibleTime | undefined {
  try {
    const reading = decodeChecked(disk.readNow(FILE));
    if (reading.type !== "fields" || !reading.isChecked) return undefined;
    const noted = reading.fields as unknown as Boot & { readonly time: Millis };
    if (now.boot === null || now.boot !== noted.boot || now.uptime < noted.uptime)
      return { earliest: noted.time, latest: noted.time + MAX_DOWNTIME_MS };
    const earliest = noted.time + now.uptime - noted.uptime;
    return { earliest, latest: earliest + MAX_CORRECTION_MS };
  } catch (error) {
    if (error instanceof DiskError && error.kind === "missing") return undefined;
    throw error;
  }
}

/**
 * Begins once the node is ready, and has compared its clock. Returns what ends it. No node is ready below the floor,
 * where it may go back to a release that would let the note go stale.
 */
export function noteTime(node: Pick<Node, "wall" | "whenReady">, { disk, log }: World): () => Promise<void> {
  const boot = bootId();
  let timer: NodeJS.Timeout | undefined;
  let written = Promise.resolve();
  let isStopped = false;
  const note = (): void => {
    if (isStopped) return;
    const fields = { time: Math.floor(node.wall()), boot, uptime: Math.round(uptime() * 1000) };
    written = new Promise((done) =>
      disk.replace(FILE, encodeChecked(fields), (error) => {
        // An older note serves nearly as well, and the log reports a disk that is full or fails.
        if (error !== null) log.debug({ problem: error.message }, "could not note the time");
        if (!isStopped) timer = setTimeout(note, NOTE_EVERY_MS).unref();
        done();
      }),
    );
  };
  node.whenReady(note);
  return () => {
    isStopped = true;
    clearTimeout(timer);
    return written;
  };
}

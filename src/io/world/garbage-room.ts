/**
 * Tunes how much garbage V8 lets accumulate in the old generation before a full collection.
 *
 * By default it waits until the heap, including array buffers, has grown by about 75%. A node with a live
 * heap of 30 MiB keeps each write in buffers for some seconds (history, overlay, in-memory log), so at 20,000
 * writes a second it collects once a second, marking 30 MiB for 50 ms on all cores. So a small heap gets a
 * headroom of about `ROOM_BYTES`. The used heap stands in for the live one, which V8 does not report.
 *
 * Measured without gain: `--max-semi-space-size` of 2 or 64 MiB, `--single-threaded-gc`,
 * `--always-sparkplug`.
 */
import { getHeapStatistics, setFlagsFromString } from "node:v8";

const ROOM_BYTES = 128 * 1024 * 1024;
/** In percent of the live heap. A large heap keeps about V8's default headroom. */
const MIN_PERCENT = 75;
/** Bounds the headroom of a small heap that grows quickly between two adjustments. */
const MAX_PERCENT = 400;
/** The live heap changes slowly, as keyspaces are created and caches fill. */
const PERIOD_MS = 10_000;
const FLAG = "--heap-growing-percent";
/**
 * V8 also collects fully for every 64 MiB of new array buffers, whatever the headroom. With this flag,
 * buffers count as part of the heap instead, which saves a sixth of the CPU for values of 1 KiB.
 */
const COUNT_BUFFERS = "--external-memory-accounted-in-global-limit";
/** V8 otherwise lets buffers grow by only 30%, so large values cause several full collections a second. */
const BUFFERS_GROW_ALIKE = `--external-memory-max-growing-factor=${1 + MAX_PERCENT / 100}`;
/** The caches are buffers, so counting them needs room for `MIN_PERCENT` of their default sizes. */
const ROOM_WITH_BUFFERS_BYTES = 3 * ROOM_BYTES;

/** Whether the node has to save memory at some cost in CPU time. */
export const isMemoryTight = (maxRoomBytes: number): boolean => maxRoomBytes < ROOM_WITH_BUFFERS_BYTES;

export function growthPercent(usedBytes: number, maxRoomBytes = Infinity): number {
  const percent = Math.round((100 * Math.min(ROOM_BYTES, maxRoomBytes)) / Math.max(1, usedBytes));
  return Math.min(MAX_PERCENT, Math.max(MIN_PERCENT, percent));
}

/**
 * Keeps adjusting this process's headroom; V8 rereads the flag after each collection. Does nothing if Node
 * was started with the flag. The timer does not keep the process alive.
 */
export function keepGarbageRoom(
  given: readonly string[] = [...process.execArgv, process.env["NODE_OPTIONS"] ?? ""],
  setFlag: (flag: string) => void = setFlagsFromString,
  maxRoomBytes = Infinity,
  version = process.versions.node,
): { stop(): void } {
  if (given.some((option) => option.replaceAll("_", "-").includes(FLAG))) return { stop: () => undefined };
  const countsBuffers = version.startsWith("26.") && !isMemoryTight(maxRoomBytes);
  if (countsBuffers) for (const flag of [COUNT_BUFFERS, BUFFERS_GROW_ALIKE]) setFlag(flag);
  const adapt = (): void => {
    const { used_heap_size: heap, external_memory: buffers } = getHeapStatistics();
    setFlag(`${FLAG}=${growthPercent(countsBuffers ? heap + buffers : heap, maxRoomBytes)}`);
  };
  adapt();
  const timer = setInterval(adapt, PERIOD_MS);
  timer.unref();
  return { stop: () => clearInterval(timer) };
}

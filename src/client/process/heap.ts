/** The JavaScript heap of this process, by which servers decide how many objects they keep. */
import { oldGenerationLimit } from "../../core/heap-limit.ts";
import { builtin } from "./modules.ts";

/** All sizes are bytes of long-lived data, which V8 calls the old generation, and of buffers that take its room. */
export interface Heap {
  /** The size at which the process runs out of memory. */
  readonly limit: number;
  /** Includes garbage, except just after a full collection. */
  used(): number;
  /** The most that can count towards the limit: also the gaps between values, and new data that may survive. */
  reserved(): number;
  /** Calls back after each full garbage collection, until the returned function is called. */
  onCollected(listener: () => void): () => void;
  /** Takes the used bytes for the program's own, if they are more than `least`. True if that has made more room. */
  refit?(least: number): boolean;
}

interface Space {
  readonly space_name: string;
  readonly space_size: number;
  readonly space_used_size: number;
}

/** A server asks several times for each object that it loads, and the heap grows little in so short a time. */
const READING_MS = 1;

/** Of a container: for Node.js itself, and for garbage. */
const RUNTIME_BYTES = 128 * 2 ** 20;
/** Objects get this much beside the program's own data, below the share of the limit at which they are unloaded. */
const FOR_OBJECTS = { bytes: 16 * 2 ** 20, share: 0.7 };

/** Measuring the program's own data blocks the event loop for a full collection. */
const REFIT_MS = 5000;

interface Fit {
  readonly limit: number;
  readonly forBuffers: number;
}

const hasMoreRoom = (a: Fit, b: Fit): boolean => a.limit + a.forBuffers > b.limit + b.forBuffers;

/**
 * V8 takes a heap of 256 MiB for granted, however small the container, and does not count buffers. So the container
 * lowers the limit, and buffers count once they exceed `forBuffers`, the room beside a full heap. Unloading cannot
 * free the `own` bytes of the program, so the limit stays above those.
 */
export function fitToContainer(heapLimit: number, container: number, own: number): Fit {
  const { bytes, share } = FOR_OBJECTS;
  const needed = Math.min((own + bytes) / share, own + bytes + (1 - share) * heapLimit);
  const room = Math.max(container / 2, container - RUNTIME_BYTES, needed);
  const limit = Math.min(heapLimit, room);
  return { limit, forBuffers: room - limit };
}

function sizesOf(spaces: readonly Space[], buffers: number): { used: number; reserved: number } {
  const sizes = { used: buffers, reserved: buffers };
  for (const space of spaces) {
    const isYoung = space.space_name.startsWith("new_");
    if (!isYoung) sizes.used += space.space_used_size;
    sizes.reserved += isYoung ? space.space_used_size : space.space_size;
  }
  return sizes;
}

interface V8 {
  getHeapStatistics(): { heap_size_limit: number; external_memory: number };
  getHeapSpaceStatistics(): Space[];
  setFlagsFromString(flags: string): void;
}

let gc = (globalThis as { gc?: () => void }).gc;

function collectGarbage(v8: V8): void {
  if (gc === undefined) {
    v8.setFlagsFromString("--expose-gc");
    gc = (builtin("node:vm") as { runInNewContext(code: string): () => void }).runInNewContext("gc");
    v8.setFlagsFromString("--no-expose-gc");
  }
  // The second call waits until the first has freed its buffers.
  gc();
  gc();
}

interface Process {
  readonly env: Record<string, string>;
  readonly execArgv: string[];
  /** Without a limit, 0 or 2^64. */
  constrainedMemory(): number;
}

interface PerfHooks {
  readonly performance: { now(): number };
  readonly constants: { NODE_PERFORMANCE_GC_MAJOR: number };
  readonly PerformanceObserver: {
    readonly supportedEntryTypes?: readonly string[];
    new (listener: (list: { getEntries(): { detail: { kind: number } }[] }) => void): {
      observe(options: { type: string }): void;
      disconnect(): void;
    };
  };
}

let found: Heap | undefined;

/** Undefined in runtimes that do not report their collections, such as Bun. */
export function processHeap(): Heap | undefined {
  const hooks = builtin("node:perf_hooks") as PerfHooks | undefined;
  if (found !== undefined || !hooks?.PerformanceObserver.supportedEntryTypes?.includes("gc")) return found;
  const v8 = builtin("node:v8") as V8;
  const process = builtin("node:process") as Process;
  const worker = builtin("node:worker_threads") as { resourceLimits?: { maxOldGenerationSizeMb?: number } };
  const heapLimit = oldGenerationLimit(
    v8.getHeapStatistics().heap_size_limit,
    [process.env["NODE_OPTIONS"], ...process.execArgv].join(" "),
    worker.resourceLimits?.maxOldGenerationSizeMb,
  );
  const container = process.constrainedMemory() || Infinity;
  const allBuffers = (): number => v8.getHeapStatistics().external_memory;
  const fitNow = (): Fit =>
    fitToContainer(heapLimit, container, sizesOf(v8.getHeapSpaceStatistics(), allBuffers()).used);
  let fit = fitNow();
  let refitAt = -Infinity;
  let sizes = { used: 0, reserved: 0 };
  let readAt = -Infinity;
  const read = (): typeof sizes => {
    const now = hooks.performance.now();
    if (now - readAt < READING_MS) return sizes;
    const buffers = Math.max(0, allBuffers() - fit.forBuffers);
    [sizes, readAt] = [sizesOf(v8.getHeapSpaceStatistics(), buffers), now];
    return sizes;
  };
  return (found = {
    get limit() {
      return fit.limit;
    },
    refit(least) {
      const mayGrow = (): boolean => read().used > least && hasMoreRoom(fitNow(), fit);
      const now = hooks.performance.now();
      if (now - refitAt < REFIT_MS || !mayGrow()) return false;
      // The unloaded objects would count as the program's, and V8 sees no reason to collect them.
      collectGarbage(v8);
      [refitAt, readAt] = [now, -Infinity];
      if (!mayGrow()) return false;
      [fit, readAt] = [fitNow(), -Infinity];
      return true;
    },
    used: () => read().used,
    reserved: () => read().reserved,
    onCollected(listener) {
      const observer = new hooks.PerformanceObserver((list) => {
        readAt = -Infinity;
        if (list.getEntries().some(({ detail }) => detail.kind === hooks.constants.NODE_PERFORMANCE_GC_MAJOR))
          listener();
      });
      observer.observe({ type: "gc" });
      return () => observer.disconnect();
    },
  });
}

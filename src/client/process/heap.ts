/** The JavaScript heap of this process, by which servers decide how many objects they keep. */
import { oldGenerationLimit } from "../../core/heap-limit.ts";
import { builtin } from "./modules.ts";

/** All sizes are bytes of long-lived data, which V8 calls the old generation. */
export interface Heap {
  /** The size at which the process runs out of memory. */
  readonly limit: number;
  /** Includes garbage, except just after a full collection. */
  used(): number;
  /** The most that can count towards the limit: also the gaps between values, and new data that may survive. */
  reserved(): number;
  /** Calls back after each full garbage collection, until the returned function is called. */
  onCollected(listener: () => void): () => void;
}

interface Space {
  readonly space_name: string;
  readonly space_size: number;
  readonly space_used_size: number;
}

/** A server asks several times for each object that it loads, and the heap grows little in so short a time. */
const READING_MS = 1;

function sizesOf(spaces: readonly Space[]): { used: number; reserved: number } {
  const sizes = { used: 0, reserved: 0 };
  for (const space of spaces) {
    const isYoung = space.space_name.startsWith("new_");
    if (!isYoung) sizes.used += space.space_used_size;
    sizes.reserved += isYoung ? space.space_used_size : space.space_size;
  }
  return sizes;
}

interface V8 {
  getHeapStatistics(): { heap_size_limit: number };
  getHeapSpaceStatistics(): Space[];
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
  const { env, execArgv } = builtin("node:process") as { env: Record<string, string>; execArgv: string[] };
  const worker = builtin("node:worker_threads") as { resourceLimits?: { maxOldGenerationSizeMb?: number } };
  let sizes = { used: 0, reserved: 0 };
  let readAt = -Infinity;
  const read = (): typeof sizes => {
    const now = hooks.performance.now();
    if (now - readAt >= READING_MS) [sizes, readAt] = [sizesOf(v8.getHeapSpaceStatistics()), now];
    return sizes;
  };
  return (found = {
    limit: oldGenerationLimit(
      v8.getHeapStatistics().heap_size_limit,
      [env["NODE_OPTIONS"], ...execArgv].join(" "),
      worker.resourceLimits?.maxOldGenerationSizeMb,
    ),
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

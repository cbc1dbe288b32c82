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

const usedOf = (space: Space): number => space.space_used_size;

interface V8 {
  getHeapStatistics(): { heap_size_limit: number };
  getHeapSpaceStatistics(): Space[];
}

interface PerfHooks {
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
  const sumOf = (ofOld: (space: Space) => number, ofYoung: (space: Space) => number): number =>
    v8
      .getHeapSpaceStatistics()
      .reduce((sum, space) => sum + (space.space_name.startsWith("new_") ? ofYoung : ofOld)(space), 0);
  return (found = {
    limit: oldGenerationLimit(
      v8.getHeapStatistics().heap_size_limit,
      [env["NODE_OPTIONS"], ...execArgv].join(" "),
      worker.resourceLimits?.maxOldGenerationSizeMb,
    ),
    used: () => sumOf(usedOf, () => 0),
    reserved: () => sumOf((space) => space.space_size, usedOf),
    onCollected(listener) {
      const observer = new hooks.PerformanceObserver((list) => {
        if (list.getEntries().some(({ detail }) => detail.kind === hooks.constants.NODE_PERFORMANCE_GC_MAJOR))
          listener();
      });
      observer.observe({ type: "gc" });
      return () => observer.disconnect();
    },
  });
}

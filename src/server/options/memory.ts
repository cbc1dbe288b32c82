/**
 * Sizes caches and buffers by the memory available to a node. The defaults suit 4 GiB or more; below that,
 * each limit that the user has not set becomes a share of the available memory.
 */
import { totalmem } from "node:os";
import { systemMemory } from "../../io/world/process-memory.ts";
import { MIB } from "./kinds.ts";
import type { ServerOptions } from "./schema.ts";

/** A node's footprint without data: the runtime and its code. */
const BASE_BYTES = 128 * MIB;
const MIN_SHARED_BYTES = 64 * MIB;

interface Share {
  readonly section: "limits" | "storage";
  readonly name: string;
  /**
   * The limit gets 1/`parts` of the memory. The shares sum to slightly over 1, as they are never all full at
   * once.
   */
  readonly parts: number;
  /** The minimum that other options require. */
  readonly atLeast?: (options: ServerOptions) => number;
}

const SHARES: readonly Share[] = [
  { section: "limits", name: "recordCacheBytes", parts: 8 },
  { section: "limits", name: "recordIndexBytes", parts: 12 },
  { section: "limits", name: "maxOverlayBytes", parts: 8 },
  { section: "limits", name: "maxUnsyncedBytes", parts: 12 },
  { section: "limits", name: "watchTotalBytes", parts: 24 },
  {
    section: "limits",
    name: "maxBufferedBytes",
    parts: 3,
    atLeast: ({ limits }) => Math.max(64 * MIB, limits.maxPipelinedBytes),
  },
  // Each shard keeps its log in memory too, and a node that starts reads the whole of it.
  {
    section: "storage",
    name: "compactForcedAtBytes",
    parts: 32,
    atLeast: ({ storage }) => storage.compactAtBytes,
  },
  {
    section: "storage",
    name: "logRetainBytes",
    parts: 4,
    atLeast: ({ storage }) => 2 * storage.logSegmentBytes,
  },
];

/** The tightest memory limit of the process's control groups, as in a container; 0: it has none. */
export function containerMemory(): number {
  const bytes = systemMemory();
  return bytes < totalmem() ? bytes : 0;
}

/** One part in `parts` of what a process has for data. Infinite without a limit. */
export function memoryShare({ limits, processes }: ServerOptions, parts: number): number {
  if (limits.memoryBytes === 0) return Infinity;
  const shared = Math.max(MIN_SHARED_BYTES, limits.memoryBytes / processes - BASE_BYTES);
  return Math.ceil(shared / parts / MIB) * MIB;
}

/** For the logs of all shards, which are kept in memory too. One of them may always reach its own limit. */
export const logMemoryBytes = (options: ServerOptions): number =>
  Math.max(memoryShare(options, 48), options.storage.compactAtBytes);

const valueOf = (options: ServerOptions, { section, name }: Share): number =>
  (options[section] as Readonly<Record<string, number>>)[name]!;

/**
 * Scales the unset limits. `available` applies if `limits.memoryBytes` is 0. `isSet` takes a path such as
 * `limits.maxShards`.
 */
export function fitToMemory(
  given: ServerOptions,
  available: number,
  isSet: (path: string) => boolean,
): ServerOptions {
  let options = { ...given, limits: { ...given.limits, memoryBytes: given.limits.memoryBytes || available } };
  for (const share of SHARES) {
    const { section, name, parts, atLeast } = share;
    if (isSet(`${section}.${name}`)) continue;
    const fitted = Math.max(memoryShare(options, parts), atLeast?.(options) ?? 0);
    options = {
      ...options,
      [section]: { ...options[section], [name]: Math.min(valueOf(options, share), fitted) },
    };
  }
  return options;
}

/** The bounds that depend on memory, by name, for the log. */
export const memoryBounds = (options: ServerOptions): Record<string, number> =>
  Object.fromEntries(SHARES.map((share) => [share.name, valueOf(options, share)]));

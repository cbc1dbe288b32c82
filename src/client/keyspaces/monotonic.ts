/** Keyspaces with a number for each key that only rises, or only falls. */
import type { MergingWriteOptions } from "../calls/options.ts";
import type { MergingOptions } from "../schema/keyspace-options.ts";
import type { Opened } from "../schema/keyspaces.ts";
import { valuesOf } from "../schema/values.ts";
import type { MergingRegisterKeyspace } from "./merging.ts";
import { RegisterKeyspace } from "./register.ts";
import { checkDeclared, VALUE_OPTIONS } from "../schema/declared-options.ts";
import type { Codec } from "../schema/codec.ts";

export interface MonotonicKeyspace<N extends number | bigint = number> extends Pick<
  MergingRegisterKeyspace<N>,
  "name" | "get" | "getMany" | "exists" | "delete" | "keys" | "keyPage" | "entries" | "count"
> {
  /** Writes the value unless the key has a higher (`max`) or lower (`min`) one. Idempotent. */
  set(key: string, value: N, options?: MergingWriteOptions): Promise<void>;
}

/** Default: `gossip`. With `codec: bigint()` values are 64-bit integers. */
export type MonotonicOptions<N> = Partial<MergingOptions> & {
  readonly codec?: Codec<N>;
  readonly schema?: never;
  readonly conflicts?: never;
};

function monotonic<N extends number | bigint>(
  conflicts: "max" | "min",
  { codec, ...options }: MonotonicOptions<N>,
): Opened<MonotonicKeyspace<N>> {
  checkDeclared(options, { codec: VALUE_OPTIONS.codec });
  return {
    kind: "opened",
    options: { replication: "gossip", ...options, conflicts } as MergingOptions,
    open: (caller, names) =>
      new RegisterKeyspace(caller, names, valuesOf<N, N>(codec === undefined ? {} : { codec })),
  };
}

/** Declares a keyspace that keeps, for each key, the highest number written at any node. */
export function max(options?: MonotonicOptions<number>): Opened<MonotonicKeyspace>;
export function max(options: MonotonicOptions<bigint>): Opened<MonotonicKeyspace<bigint>>;
export function max<N extends number | bigint>(
  options: MonotonicOptions<N> = {},
): Opened<MonotonicKeyspace<N>> {
  return monotonic("max", options);
}

/** Declares a keyspace that keeps, for each key, the lowest number written at any node. */
export function min(options?: MonotonicOptions<number>): Opened<MonotonicKeyspace>;
export function min(options: MonotonicOptions<bigint>): Opened<MonotonicKeyspace<bigint>>;
export function min<N extends number | bigint>(
  options: MonotonicOptions<N> = {},
): Opened<MonotonicKeyspace<N>> {
  return monotonic("min", options);
}

/**
 * The descriptor of a data type: what commands that work on keys of any type need to know about it. Without
 * the optional parts a key is deleted, expired, renamed, copied, moved and backed up as its header and its
 * element records, and cannot be dumped.
 *
 * A new type also gets its records in data/RECORDS.md, its ids in `command-ids.test.ts` (then `npm run generate`),
 * and a page in `console/src/data/place.ts`. Interfaces of its own are optional:
 *
 * - For the typed client, add `src/client/NAME/`, and name it in `src/entries/client-exports.ts`.
 * - For HTTP, add `src/server/http/data/NAME.ts`, and name it in `routes.ts` and `operations.ts` beside it,
 *   `src/server/http/documentation/openapi.ts`.
 * - For metrics, add `src/server/http/metrics/NAME-metrics.ts`, and name it in `metrics.ts` and `survey.ts`
 *   beside it; build it with `surveyMetrics` (`metric-family.ts`).
 * - For the command line, add `src/cli/admin/NAME/command.ts`, and name it in `src/cli/program.ts`.
 * - For the simulator, add `src/sim/workloads/NAME.ts`, `src/sim/checkers/features/NAME.ts`, and name it in
 *   `src/sim/workloads/workloads.ts`.
 *
 * A type that Redis has too also needs its dump format (`src/data/types/value.ts`, `src/data/commands/rdb`) and
 * its pages in `src/cli/tools/transfer` and `src/server/http/data/browsing/elements.ts`. One that merges needs its
 * commands in `src/data/merging`.
 */
import type { TypeName } from "../../api/types/table.ts";
import type { LoadedRange, RecordReader, RecordWriter } from "../../core/records.ts";
import { Failure } from "../../core/reply.ts";
import type { CommandSpec } from "../engine/contract.ts";
import type { Header } from "../engine/records/header.ts";
import type { Rewind } from "../engine/state/rewinds.ts";
import type { ShardContext } from "../engine/state/shard-state.ts";
import type { Work } from "../engine/work.ts";
import type { Value, WholeValue } from "./value.ts";

export interface ClockStep {
  /** Since when the step has been doubted, by the old time. */
  readonly since: number;
  readonly length: number;
  /** How many more deadlines the log entry has room for. */
  readonly room: number;
}

export interface DataType<Name extends TypeName = TypeName> {
  readonly commands: readonly CommandSpec[];
  /** What EXPIRE and its relatives answer instead of setting an expiry. */
  readonly whyNoExpiry?: Failure;
  readonly whyNoRename?: Failure;
  readonly whyNoCopy?: Failure;
  /** Why RENAME and COPY cannot bring the key to another shard. */
  readonly whyNoExport?: Failure;
  /** Why DEL, SET and the like may not remove or replace the key now. Needs `whyNoExpiry`. */
  whyKeyStays?(records: RecordReader, context: ShardContext, key: string): Failure | null;
  readonly whole?: WholeValue<Value & { readonly type: Name }>;
  /**
   * The reply of OBJECT ENCODING; the type's name by default. `elements` are loaded for collections of up to
   * `SMALL_COLLECTION`.
   */
  encoding?(header: Header, elements: LoadedRange["entries"]): string;
  /** Sets the key's leases and other times back together with the log time. Needs an index. */
  rewind?(records: RecordWriter, context: ShardContext, key: string, rewind: Rewind): Work<void>;
  /** Takes the key's leases over a forward step of the clocks. Returns how many it has moved. Needs an index. */
  advance?(records: RecordWriter, context: ShardContext, key: string, step: ClockStep): Work<number>;
  /**
   * For a type that counts its own fencing tokens: skips those that may have been issued since a backup was
   * taken, or in writes that a recovery lost. Needs an index.
   */
  readonly skipTokens?: (records: RecordWriter, context: ShardContext, key: string) => void;
}

/** Redis 7.0's defaults for hash-max-listpack-entries and set-max-intset-entries. */
export const SMALL_COLLECTION = 512;

/** For a type whose tokens are command numbers, which mean nothing in another shard. */
export const boundToShard = (name: TypeName): Pick<DataType, "whyNoExport"> => ({
  whyNoExport: new Failure(`WRONGTYPE A ${name} cannot be brought to another shard`),
});

/** For a type that issues fencing tokens: the key's name is part of each fence. */
export function boundToKey(name: TypeName): Pick<DataType, "whyNoRename" | "whyNoCopy" | "whyNoExport"> {
  const failure = new Failure(
    `WRONGTYPE A ${name} cannot be renamed or copied: its fencing tokens belong to its key`,
  );
  return { whyNoRename: failure, whyNoCopy: failure, ...boundToShard(name) };
}

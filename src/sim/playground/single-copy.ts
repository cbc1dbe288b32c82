/** The reference model for clients' replies: one unreplicated in-memory shard that runs the real commands. */
import type { RecordWriter } from "../../core/records.ts";
import type { Reply } from "../../core/reply.ts";
import { PEER_VERSION } from "../../core/world.ts";
import { type RunStep, ShardMachine } from "../../data/shard/apply.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import { firstByteOf } from "../../io/storage/state/record-index.ts";
import { bytesOf, plainReply } from "./text.ts";
import { readKey, runAtOnce } from "./values.ts";
import { MAX_VALUE_BYTES } from "./world.ts";

type Spaces = Map<string, Map<string, Uint8Array>>;

/** Immutable. */
export interface SingleCopy {
  readonly spaces: Spaces;
  readonly meta?: Uint8Array;
  /** Equal where clients cannot tell two copies apart. */
  readonly contents: string;
}

export const EMPTY_COPY: SingleCopy = { spaces: new Map(), contents: "" };

/** `keys`: all that the copy may have. */
export function runOn(
  { spaces: before, meta }: SingleCopy,
  calls: readonly CommandCall[],
  keys: readonly string[],
): { readonly copy: SingleCopy; readonly replies: readonly Reply[] } {
  const spaces: Spaces = new Map(Array.from(before, ([name, space]) => [name, new Map(space)]));
  const records: RecordWriter = {
    get: (space, id) => spaces.get(space)?.get(id),
    firstByte: (space, id) => firstByteOf(records.get(space, id)),
    put: (space, id, value) =>
      spaces.set(space, (spaces.get(space) ?? new Map<string, Uint8Array>()).set(id, value)),
    delete: (space, id) => spaces.get(space)?.delete(id),
    drop: (space) => spaces.delete(space),
  };
  const machine = new ShardMachine(records, { history: { bytes: 0, changes: 0 }, ...(meta && { meta }) });
  const run = (call: CommandCall): Reply => {
    const operations = [{ kind: "command", ...call } as const];
    const batch = machine.start({
      time: 1,
      seed: 0,
      maxValueBytes: MAX_VALUE_BYTES,
      clusterVersion: PEER_VERSION,
      operations,
    });
    return runAtOnce<Extract<RunStep, { type: "done" }>>(
      batch,
      records,
      (space) => spaces.get(space)?.keys() ?? [],
    ).replies[0]!;
  };
  const replies = calls.map(run);
  const values = keys
    .map((key) => readKey(bytesOf(key), run))
    .map(({ type, value }) => [type, plainReply(value)]);
  return { replies, copy: { spaces, meta: machine.encodeMeta(), contents: JSON.stringify(values) } };
}

/** One command on several keys of a keyspace, as one atomic step wherever they lie. */
import { KvorumError } from "../../core/errors.ts";
import type { Reply } from "../../core/reply.ts";
import { fenceCheck } from "./fence.ts";
import type { ClientCommand } from "../../api/transport.ts";
import type { Caller } from "./caller.ts";
import type { Args } from "./operation.ts";
import type { ReadOptions, WriteOptions, WriteKind } from "./options.ts";
import { arrayOf } from "../../api/types/replies.ts";

export interface SpanningCommand extends ClientCommand {
  readonly keyspace: string;
  /** In the order of the arguments. */
  readonly keys: Args;
}

/** Within one shard it is a plain read; over several it is a transaction, and so linearizable. */
export async function readAcross(
  caller: Caller,
  command: SpanningCommand,
  options: ReadOptions = {},
): Promise<Reply> {
  const { keyspace, keys, name, args } = command;
  try {
    return await caller.read({ kind: "keys", keyspace, keys }, { kind: "command", name, args }, options);
  } catch (error) {
    if (!(error instanceof KvorumError) || error.code !== "cross-shard") throw error;
    return writeAcross(caller, command, options, "harmless");
  }
}

export async function writeAcross(
  caller: Caller,
  { keyspace, keys, name, args }: SpanningCommand,
  { fence, ...options }: WriteOptions = {},
  kind: WriteKind = "plain",
): Promise<Reply> {
  const guards = fence === undefined ? [] : [fenceCheck(fence)];
  const placed = [
    ...guards.map((guard) => ({ keyspace: null, key: guard.args[0]! })),
    ...keys.map((key) => ({ keyspace, key })),
  ];
  const replies = await caller.writeOnce(
    { kind: "shards", keys: placed, decider: keys[0]! },
    { kind: "transaction", mode: "atomic", watched: [], calls: [...guards, { name, args }] },
    kind,
    options,
  );
  return arrayOf(replies).at(-1)!;
}

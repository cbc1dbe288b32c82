/** Running an internal command on shards. */
import type { GroupId } from "../../core/ids.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import { commandNamed } from "../../data/shard/command-table.ts";
import type { Args } from "../../data/engine/contract.ts";
import type { CallOptions, KvorumNode } from "../../node/api.ts";

export function onShard(
  node: KvorumNode,
  group: GroupId,
  name: string,
  args: Args,
  options: CallOptions,
  done: (reply: Reply) => void,
): void {
  node.executeOn(group, { spec: commandNamed(name), args }, options, done);
}

export const firstFailure = (replies: readonly Reply[]): Failure | undefined =>
  replies.find((reply) => reply instanceof Failure);

/** Running an internal command on shards. */
import { invariant } from "../../../core/assert.ts";
import type { GroupId } from "../../../core/ids.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { findCommand } from "../../../data/shard/command-table.ts";
import type { Args, CommandSpec } from "../../../data/engine/contract.ts";
import type { CallOptions, KvorumNode } from "../../../node/api.ts";

export function internalCommand(name: string): CommandSpec {
  const spec = findCommand(name);
  invariant(spec !== undefined, `src/data has a command ${name}`);
  return spec;
}

export function onShard(
  node: KvorumNode,
  group: GroupId,
  name: string,
  args: Args,
  options: CallOptions,
  done: (reply: Reply) => void,
): void {
  node.executeOn(group, { spec: internalCommand(name), args }, options, done);
}

export const firstFailure = (replies: readonly Reply[]): Failure | undefined =>
  replies.find((reply) => reply instanceof Failure);

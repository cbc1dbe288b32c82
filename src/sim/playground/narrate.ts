/** Describes in sentences how a node changed between two frames. */
import type { NodeView, ReplicaView } from "./frame.ts";

export function* narrate(before: NodeView, after: NodeView, shards: number): Generator<string> {
  const { name, state } = after;
  if (state === "removed" && before.state !== state) yield `${name} has left the cluster.`;
  if (state === "removed" || state === "down") return;
  if (before.state === "starting" && state === "up")
    yield after.replicas.length > 0
      ? `${name} is ready.`
      : `${name} is ready. It passes requests on, and can take the place of a member that is removed.`;
  for (let shard = 0; shard < shards; shard++) {
    const [was, is] = [before, after].map(({ replicas }) => replicas.find((it) => it.shard === shard));
    if (was === is) continue;
    for (const change of changes(was, is, name))
      yield `${name} ${change}${shards > 1 ? ` (shard ${shard})` : ""}.`;
  }
  for (const held of after.heldBack)
    if (!before.heldBack.includes(held)) yield `${name} holds a message back: ${held}.`;
  for (const { text } of after.delivered.slice(before.delivered.length)) yield `${name} delivers "${text}".`;
}

function* changes(
  was: ReplicaView | undefined,
  is: ReplicaView | undefined,
  self: string,
): Generator<string> {
  if (was === undefined || is === undefined) {
    if (is !== undefined) yield is.role === "stand-in" ? "stands in for a replica" : "gets a replica";
    else yield was?.role === "stand-in" ? "has handed its hints over" : "gives up its replica";
    return;
  }
  const epoch = is.epoch === null ? "" : ` in ${is.epoch.name} ${is.epoch.number}`;
  const isNewEpoch = is.epoch?.number !== was.epoch?.number;
  const vote = is.facts["voted for"];
  if (is.role !== was.role || (isNewEpoch && (is.leads || vote === self))) yield `is now ${is.role}${epoch}`;
  if (vote !== undefined && vote !== self && (isNewEpoch || vote !== was.facts["voted for"]))
    yield `votes for ${vote}${epoch}`;
  if (is.leads && is.members.join() !== was.members.join())
    yield `goes on with the members ${is.members.join(", ")}`;
  for (const { index, term, text, committed, kind } of was.log) {
    const now = is.log.find((entry) => entry.index === index);
    if (now === undefined || kind !== "command") continue;
    if (now.term !== term) yield `discards entry ${index}, ${text}`;
    else if (is.leads && now.committed && !committed) yield `commits entry ${index}, ${text}`;
  }
  for (const { key, value, facts } of is.values) {
    const old = was.values.find((it) => it.key === key);
    if (old === undefined) continue;
    const { promised, accepted = "none" } = facts;
    if (accepted !== "none" && accepted !== old.facts["accepted"])
      yield `accepts ${key} = ${value ?? "(nil)"} with ballot ${accepted}`;
    else if (promised !== undefined && promised !== old.facts["promised"])
      yield `promises ballot ${promised} for ${key}`;
    else if (value !== old.value) yield value === null ? `no longer has ${key}` : `has ${key} = ${value}`;
  }
}

/**
 * One node's event journal, derived from the differences between its successive statuses.
 *
 * - "Went down" means that at least two nodes lost contact. It changes to "was cut off" if the node later reports
 *   that it kept running.
 * - Each node keeps its events in memory from the moment it is ready. They survive on the other nodes when one
 *   restarts. After a restart of all nodes, only the logs remain.
 * - A change that is undone between two samples is missed.
 */
import type { KeyspaceInfo } from "../../api/keyspaces.ts";
import type { NodeStatus, ReplicaStatus } from "../../api/status.ts";
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { alike, sentence } from "./phrases.ts";

export const MAX_EVENTS = 200;
const MAX_LEADER_EVENTS = 150;
export const EVENT_KINDS = ["node", "contact", "leader", "member", "keyspace", "disk", "quarantine"] as const;
export const EVENT_TONES = ["good", "neutral", "bad"] as const;

export type NodeChange =
  | "started"
  | "joined"
  | "reached"
  | "lost"
  | "dead"
  | "stopped"
  | "removed"
  | "disk"
  | "waiting"
  | "ready";

interface Change {
  readonly kind: (typeof EVENT_KINDS)[number];
  readonly tone: (typeof EVENT_TONES)[number];
  /** `timeline.ts` puts the shards in front of it, or for `contact` the observers. */
  readonly text: string;
  readonly keyspace?: string;
  readonly shards?: readonly (readonly [shard: number, group: number, term: number])[];
  /** This and `handover` are for `causes.ts`. */
  readonly about?: { readonly node: string; readonly change: NodeChange };
  readonly handover?: { readonly from: string; readonly to: string };
}

export interface Observation extends Change {
  /** By the observer's wall clock; increases with each observation. */
  readonly at: Millis;
  readonly by: string;
}

/**
 * The latest of `events`. Changes of leader leave room, so that a large failover does not push out its own
 * cause.
 */
export function latestEvents<T extends Pick<Change, "kind">>(events: readonly T[]): T[] {
  const leaders = events.filter(({ kind }) => kind === "leader");
  const excess = Math.min(events.length - MAX_EVENTS, leaders.length - MAX_LEADER_EVENTS);
  const dropped = new Set(leaders.slice(0, Math.max(excess, 0)));
  return events.filter((event) => !dropped.has(event)).slice(-MAX_EVENTS);
}

const about = (node: string, change: NodeChange): Pick<Change, "about"> => ({ about: { node, change } });

export class EventJournal {
  #entries: readonly Observation[] = [];
  #before: NodeStatus | null = null;
  /** By group, remembered through elections. */
  #leaders = new Map<number, NodeId | null>();

  since(time: Millis): readonly Observation[] {
    return this.#entries.filter(({ at }) => at > time);
  }

  /** Returns whether something has happened. */
  look(wall: Millis, now: NodeStatus): boolean {
    const before = this.#before;
    // Until it is ready a node replays its log, so its changes are not new events.
    if (before === null && !now.ready) return false;
    const changes: Change[] =
      before === null
        ? [
            {
              kind: "node",
              tone: "good",
              text: `${now.name} started, with version ${now.version}`,
              ...about(now.name, "started"),
            },
          ]
        : [
            ...nodeChanges(before, now),
            ...keyspaceChanges(before, now),
            ...this.#replicaChanges(before, now),
            ...ownChanges(before, now),
            ...quarantineChanges(before, now),
          ];
    this.#before = now;
    this.#leaders = new Map(
      now.replicas.map(({ group, leader }) => [group, leader ?? this.#leaders.get(group) ?? null]),
    );
    if (changes.length === 0) return false;
    const at = Math.max(Math.round(wall), (this.#entries.at(-1)?.at ?? 0) + 1);
    const seen = changes.map((change) => ({ ...change, text: sentence(change.text), at, by: now.name }));
    this.#entries = latestEvents([...this.#entries, ...seen]);
    return true;
  }

  #replicaChanges(before: NodeStatus, now: NodeStatus): Change[] {
    const earlier = new Map(before.replicas.map((replica) => [replica.group, replica]));
    const nameOf = (node: NodeId): string =>
      [...now.nodes, ...before.nodes].find(({ id }) => id === node)?.name ?? `node ${node}`;
    const changeOf = ({ group, leader, failed }: ReplicaStatus): Change | null => {
      const old = earlier.get(group);
      if (failed !== null && failed !== old?.failed)
        return {
          kind: "disk",
          tone: "bad",
          text: `the replica at ${now.name} stopped: ${failed}`,
          ...about(now.name, "disk"),
        };
      const last = this.#leaders.get(group) ?? null;
      if (last === null || leader === null || leader === last) return null;
      return {
        kind: "leader",
        tone: "neutral",
        text: `the leader changed from ${nameOf(last)} to ${nameOf(leader)}`,
        handover: { from: nameOf(last), to: nameOf(leader) },
      };
    };
    const changed = now.replicas.flatMap((replica) => {
      const change = changeOf(replica);
      return change === null ? [] : { replica, change };
    });
    return alike(changed, ({ replica, change }) => `${replica.keyspace} ${change.text}`).map((same) => ({
      ...same[0].change,
      keyspace: same[0].replica.keyspace,
      shards: same.map(({ replica: { shard, group, term } }) => [shard, group, term]),
    }));
  }
}

/** Those of `items` that `others` lacks. */
function without<T>(items: readonly T[], others: readonly T[], keyOf: (item: T) => unknown): T[] {
  const keys = new Set(others.map(keyOf));
  return items.filter((item) => !keys.has(keyOf(item)));
}

function* nodeChanges(before: NodeStatus, now: NodeStatus): Iterable<Change> {
  for (const { name } of without(before.nodes, now.nodes, ({ id }) => id))
    yield {
      kind: "member",
      tone: "neutral",
      text: `${name} was removed from the cluster`,
      ...about(name, "removed"),
    };
  const earlier = new Map(before.nodes.map((node) => [node.id, node]));
  for (const { id, name, up, membership } of now.nodes) {
    const old = earlier.get(id);
    if (old === undefined) {
      yield { kind: "member", tone: "good", text: `${name} joined the cluster`, ...about(name, "joined") };
      continue;
    }
    if (membership === "left" && old.membership !== "left")
      yield { kind: "node", tone: "neutral", text: `${name} was shut down`, ...about(name, "stopped") };
    if (up && !old.up)
      yield { kind: "contact", tone: "good", text: `made contact with ${name}`, ...about(name, "reached") };
    if (!up && old.up)
      yield { kind: "contact", tone: "bad", text: `lost contact with ${name}`, ...about(name, "lost") };
    if (membership === "dead" && old.membership !== "dead")
      yield { kind: "contact", tone: "bad", text: `declared ${name} dead`, ...about(name, "dead") };
  }
}

const settingsOf = ({ limits, ack, replicas }: KeyspaceInfo): string =>
  JSON.stringify([limits, ack, replicas]);
const holdersOf = ({ shardList }: KeyspaceInfo): string =>
  shardList.map(({ replicas }) => replicas.join()).join(" ");

const ofKeyspace = (keyspace: string, what: string): Change => ({
  kind: "keyspace",
  tone: "neutral",
  keyspace,
  text: `The keyspace ${keyspace} ${what}`,
});

function* keyspaceChanges(before: NodeStatus, now: NodeStatus): Iterable<Change> {
  // Identify a keyspace by its groups: names are reused, group ids are not.
  const identity = ({ shardList }: KeyspaceInfo): unknown => shardList[0]?.group;
  for (const { name } of without(before.keyspaces, now.keyspaces, identity))
    yield ofKeyspace(name, "was dropped");
  const earlier = new Map(before.keyspaces.map((keyspace) => [identity(keyspace), keyspace]));
  for (const keyspace of now.keyspaces) {
    const { name, replication } = keyspace;
    const old = earlier.get(identity(keyspace));
    if (old === undefined) yield ofKeyspace(name, `was created (${replication})`);
    else if (holdersOf(old) !== holdersOf(keyspace)) yield ofKeyspace(name, "began to move replicas");
    else if (settingsOf(old) !== settingsOf(keyspace)) yield ofKeyspace(name, "was altered");
  }
}

function* ownChanges(before: NodeStatus, { name, storage, waiting, ready }: NodeStatus): Iterable<Change> {
  if (storage.problem !== before.storage.problem)
    yield storage.problem === null
      ? { kind: "disk", tone: "good", text: `The storage of ${name} recovered` }
      : {
          kind: "disk",
          tone: "bad",
          text: `The storage of ${name} reported a problem: ${storage.problem}`,
          ...about(name, "disk"),
        };
  if (storage.healing !== before.storage.healing)
    yield storage.healing === undefined
      ? { kind: "disk", tone: "good", text: `${name} restored its data` }
      : {
          kind: "disk",
          tone: "bad",
          text: `${name} began to restore damaged data: ${storage.healing}`,
          ...about(name, "disk"),
        };
  if (waiting !== null && before.waiting === null)
    yield {
      kind: "node",
      tone: "bad",
      text: `${name} began to wait for ${waiting.reason}`,
      ...about(name, "waiting"),
    };
  if (ready && !before.ready)
    yield { kind: "node", tone: "good", text: `${name} became ready again`, ...about(name, "ready") };
}

function* quarantineChanges(before: NodeStatus, now: NodeStatus): Iterable<Change> {
  if (before.quarantine === undefined || now.quarantine === undefined) return;
  const old = before.quarantine.cases.filter(({ state }) => state === "quarantined");
  const cases = now.quarantine.cases.filter(({ state }) => state === "quarantined");
  for (const { request } of without(cases, old, ({ fingerprint }) => fingerprint))
    yield { kind: "quarantine", tone: "bad", text: `A request was quarantined: ${request}` };
  for (const { request } of without(old, cases, ({ fingerprint }) => fingerprint))
    yield { kind: "quarantine", tone: "good", text: `A request left quarantine: ${request}` };
}

/** Which of a connection's commands may be under way together (SPEC.md). */
import { binaryString } from "../../core/bytes.ts";
import type { GroupId } from "../../core/ids.ts";
import type { DatabaseKey } from "../../core/keys/databases.ts";
import { commonUnit } from "../../core/placement/spans.ts";
import { type Consistency, promisesOf } from "../../core/replication/replications.ts";
import type { Args } from "../../data/engine/contract.ts";
import type { KvorumNode } from "../../node/api.ts";
import { fullName } from "./command-facts.ts";
import type { Command } from "./session.ts";

/** A shard with a log, or the name of something else. */
export type Lane = GroupId | string;

export interface Route {
  readonly access: "read" | "write";
  readonly lane: Lane;
  /** Its lane if it goes through its shard's log, as a read may. Null: it cannot. */
  readonly logLane: Lane | null;
  /** Such a client cannot rely on an order across shards, so it does not pay for one. */
  readonly isClusterAware: boolean;
}

/** The settings of a connection when it sent the command. */
export interface Sender {
  readonly isClusterAware: boolean;
  /** Tracking tells a client's own writes from others by when they start, so its commands stay as they are. */
  readonly isTracked: boolean;
  readonly consistency: Consistency;
}

const outsideLogs = (access: Route["access"], lane: string): Route => ({
  access,
  lane,
  logLane: null,
  isClusterAware: false,
});

/** They wait for their majority together, and the node sends them in order. */
export const PUBLICATIONS = outsideLogs("write", "publications");

const SEEN_IN_ORDER: ReadonlySet<string> = new Set([
  "reset",
  "time",
  "debug",
  "save",
  "bgsave",
  "client|kill",
  "client|unblock",
  "client|pause",
]);

/** Whether a command that the connection answers itself would be seen to pass earlier ones. */
export const awaitsEarlier = (command: Command, args: Args): boolean =>
  command.kind === "subscription" ||
  (command.kind === "immediate" && SEEN_IN_ORDER.has(fullName(command, args)));

/** Null: the command runs alone. */
export function routeOf(
  node: KvorumNode,
  keys: readonly DatabaseKey[],
  access: Route["access"],
  { consistency, isClusterAware, isTracked }: Sender,
): Route | null {
  const first = keys[0];
  const keyspace = first === undefined ? null : node.keyspaceSpec(first.key, first.database);
  if (keyspace === null) return null;
  const group = node.groupOfKey(first!.key, first!.database)!;
  const { ordered, needs } = promisesOf(keyspace.replication);
  const isLocalRead = access === "read" && consistency !== "linearizable";
  if (keys.length > 1 && keys.some(({ key, database }) => node.groupOfKey(key, database) !== group))
    return isLocalRead ? outsideLogs(access, consistency) : null;
  if (!ordered) {
    if (isLocalRead) return outsideLogs(access, consistency);
    // Any read there may miss any write of another client, so waiting would gain nothing.
    if (needs === "one") return outsideLogs(access, `keyspace ${keyspace.name}`);
    const isOneWrite = access === "write" && keys.length === 1;
    return isOneWrite ? outsideLogs(access, `key ${group} ${binaryString(first!.key)}`) : null;
  }
  const logLane = keyspace.layout === undefined && !node.isHandingOver ? group : unitLaneOf(keys);
  const lane = access === "write" ? logLane : isLocalRead ? consistency : group;
  return lane === null ? null : { access, lane, logLane: isTracked ? null : logLane, isClusterAware };
}

/** Where keys move, a shard may refuse one write and take the next, unless their keys move together. */
function unitLaneOf(keys: readonly DatabaseKey[]): Lane | null {
  const unit = commonUnit(keys.map(({ key }) => key));
  return unit === null ? null : `unit ${keys[0]!.database} ${unit}`;
}

/** Wraps a node's callbacks as promises, and classifies its failures as transient or permanent. */
import type { KeyspaceInfo, ShardInfo } from "../../../api/keyspaces.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import { type ErrorCode, ERRORS, hintFor, isWorthRetrying } from "../../../core/errors.ts";
import type { NodeId } from "../../../core/ids.ts";
import { databaseOfKeyspace } from "../../../core/keys/databases.ts";
import { shardOfKey } from "../../../core/placement/layout.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import type { Done } from "../../../core/world.ts";
import { type CallWord, internalCallOf } from "../../../data/shard/internal-call.ts";
import type { KvorumNode } from "../../../node/api.ts";
import type { BackupAccess } from "../../../node/cluster/backup/access.ts";
import { BackupError, Interruption } from "../errors.ts";

export const titleOf = ({ keyspace, shard }: ShardInfo): string => `${keyspace}/${shard}`;

export function accessOf(node: KvorumNode): BackupAccess {
  if (node.backup === null) throw new Interruption("the node is starting or stopping");
  return node.backup;
}

export const stored = <T>(read: (done: Done<T>) => void): Promise<T> =>
  new Promise((resolve, reject) =>
    read((error, value) => (error === null ? resolve(value!) : reject(new Interruption(error.message)))),
  );

/** The keys have moved, or their keyspace was dropped or migrated. The next attempt rereads the catalog. */
const OUTDATED: readonly ErrorCode[] = ["wrong-shard", "unknown-keyspace"];

export function errorOf(code: ErrorCode | null, message: string): Error {
  if (code === null) return new BackupError(message, "See docs/operating/backups.md.");
  const passes = isWorthRetrying(code) || OUTDATED.includes(code);
  return passes ? new Interruption(message) : new BackupError(message, hintFor(ERRORS[code], message));
}

export function replyOf(
  node: KvorumNode,
  shard: ShardInfo,
  name: string,
  words: readonly CallWord[],
): Promise<Reply> {
  return new Promise((done) => accessOf(node).ask(shard.group, internalCallOf(name, words), done));
}

export function succeeded<T extends Reply>(shard: ShardInfo, reply: Reply): T {
  if (reply instanceof Failure) throw errorOf(reply.code, `${titleOf(shard)}: ${reply.message}`);
  return reply as T;
}

export const ask = async <T extends Reply>(
  node: KvorumNode,
  shard: ShardInfo,
  name: string,
  ...args: CallWord[]
): Promise<T> => succeeded<T>(shard, await replyOf(node, shard, name, args));

export const shardOf = (keyspace: KeyspaceInfo, key: Uint8Array): ShardInfo =>
  keyspace.shardList[keyspace.shardList.length === 1 ? 0 : shardOfKey(keyspace, key)]!;

/** False for a key that another keyspace hides, which is kept for its take-over. */
export const isVisible = (node: KvorumNode, { name }: KeyspaceInfo, key: Uint8Array): boolean =>
  node.keyspaceOfKey(key, databaseOfKeyspace(name)) === name;

type Page = readonly [next: Uint8Array | null, keys: readonly Uint8Array[]];

/** The replies of a command that lists keys from a cursor on. */
export async function* pagesOf(
  node: KvorumNode,
  shard: ShardInfo,
  name: string,
  from: string,
  ...rest: CallWord[]
): AsyncGenerator<Page> {
  for (let page: Page = [binaryBytes(from), []]; page[0] !== null;) {
    page = await ask<Page>(node, shard, name, page[0], ...rest);
    yield page;
  }
}

/** Pages of keys, in order. */
export async function* scan(
  node: KvorumNode,
  shard: ShardInfo,
  from: string,
): AsyncGenerator<readonly Uint8Array[]> {
  for await (const [, keys] of pagesOf(node, shard, ".scan", from, "256", "*", "")) yield keys;
}

export async function currentKeyspaces(node: KvorumNode): Promise<readonly KeyspaceInfo[]> {
  const isCurrent = await new Promise<boolean>((done) => accessOf(node).confirmCatalog(done));
  if (!isCurrent || node.keyspaces().length === 0) throw new Interruption("the catalog has no leader");
  return node.keyspaces();
}

/** The running replicas of a merging shard, the local one first, and the names of those that are down. */
export function reachableReplicas(
  node: KvorumNode,
  shard: ShardInfo,
): { readonly complete: NodeId[]; readonly partial: NodeId[]; readonly down: string[] } {
  const { settled = [], quorums } = accessOf(node).catalog.groups.find(({ id }) => id === shard.group) ?? {};
  // An outgoing replica may have writes that no other has, and may have been dropped before it got its copy.
  const members = quorums?.present.members ?? settled;
  const nodes = node.nodes().filter(({ id }) => shard.replicas.includes(id) || settled.includes(id));
  const { self } = node.inquiries;
  const reached = nodes
    .flatMap(({ id, up }) => (up ? id : []))
    .sort((a, b) => Number(b === self) - Number(a === self));
  const complete = reached.filter((id) => members.includes(id));
  if (complete.length === 0) throw new Interruption(`${titleOf(shard)}: no complete replica is up`);
  return {
    complete,
    partial: reached.filter((id) => !members.includes(id)),
    down: nodes.flatMap(({ name, up }) => (up ? [] : name)),
  };
}

/** A merging replica that lags has a state of the past, with keys that were deleted long ago (BK24). */
export const firstCaughtUp = (
  node: KvorumNode,
  { group }: ShardInfo,
  among: readonly NodeId[],
): Promise<NodeId | null> => new Promise((done) => accessOf(node).firstCaughtUp(group, among, done));

/**
 * `KVORUM HSNAPSHOT` reads a hash of any size as it was at one moment, while writes go on. A replica holds a snapshot
 * of its store, and any node passes the reads on to it.
 */
import { randomUUID } from "node:crypto";
import { binaryBytes, binaryString, ByteReader, ByteWriter } from "../../core/bytes.ts";
import { type GroupId, type NodeId, nodeId } from "../../core/ids.ts";
import type { LoadedRange } from "../../core/records.ts";
import { promisesOf } from "../../core/replication/replications.ts";
import { Failure, OK, type Reply } from "../../core/reply.ts";
import type { Args } from "../../data/engine/contract.ts";
import { SYNTAX_ERROR } from "../../data/engine/failures.ts";
import { loadedElements } from "../../data/engine/keys/elements.ts";
import {
  elementSpace,
  hasDeadlines,
  type Header,
  headerVersion,
  isPacked,
  typeName,
} from "../../data/engine/records/header.ts";
import { internalCall } from "../../data/shard/internal-call.ts";
import type { KvorumNode } from "../../node/api.ts";
import type { ShardSnapshot } from "../../node/cluster/backup/access.ts";
import { stateOf } from "../backup/cluster/holder.ts";
import { PeerCalls } from "../backup/cluster/peer-calls.ts";
import { accessOf, stored } from "../backup/cluster/shards.ts";

/** A snapshot keeps replaced records on the disk. */
const MAX_SNAPSHOTS = 16;
const IDLE_MS = 60_000;
const PAGE = { limit: 5_000, bytes: 512 * 1024 };

const NO_HASH = new Failure(
  "WRONGTYPE only a hash without expiring fields, in an ordered keyspace, has snapshots",
);

/** Keys and fields are binary strings. */
type Call = { readonly id: string; readonly key: string } & (
  | { readonly type: "take"; readonly group: GroupId; readonly space: string; readonly version: number }
  | { readonly type: "read"; readonly from: string }
  | { readonly type: "release" }
);

/** Tells the hash from one that has replaced it. Empty for a packed one. */
const spaceOf = (hash: Header): string => (isPacked(hash) ? "" : elementSpace(hash));

interface Held {
  readonly snapshot: ShardSnapshot;
  readonly header: Header;
  readonly timer: NodeJS.Timeout;
}

export class HashSnapshots {
  readonly #node: KvorumNode;
  readonly #peers: PeerCalls<Call>;
  /** By id and key, since permissions are checked by the key. */
  readonly #held = new Map<string, Held>();

  constructor(node: KvorumNode) {
    this.#node = node;
    this.#peers = new PeerCalls(node, (call) => this.#perform(call), "hash-snapshot");
  }

  /** For a key of database 0. Never rejects. */
  async answer(args: Args): Promise<Reply> {
    const [key = "", token, from] = args.map((arg) => binaryString(arg));
    try {
      if (token === undefined) return await this.#take(key);
      const [, holder, id] = /^(\d{1,9}):(.{36})$/.exec(token) ?? [];
      if (id === undefined || args.length > 3) return SYNTAX_ERROR;
      const call: Call = from === undefined ? { type: "release", id, key } : { type: "read", id, key, from };
      const reader = new ByteReader(await this.#call(nodeId(Number(holder)), call));
      const page: Uint8Array[] = [];
      while (reader.remaining > 0) page.push(reader.bytes());
      return from === undefined ? OK : page;
    } catch (error) {
      return new Failure(`${token === undefined ? "TRYAGAIN" : "NOSNAPSHOT"} ${(error as Error).message}`);
    }
  }

  close(): void {
    for (const name of this.#held.keys()) this.#release(name);
  }

  async #take(key: string): Promise<Reply> {
    const [node, bytes] = [this.#node, binaryBytes(key)];
    const keyspace = node.keyspaces().find(({ name }) => name === node.keyspaceOfKey(bytes, 0));
    if (keyspace !== undefined && !promisesOf(keyspace.replication).ordered) return NO_HASH;
    const call = { ...internalCall(".header", bytes), database: 0 };
    const header = await new Promise<Reply>((done) => node.execute(call, {}, done));
    if (!(header instanceof Uint8Array)) return header;
    if (typeName(header) !== "hash" || hasDeadlines(header)) return NO_HASH;
    const group = node.groupOfKey(bytes, 0);
    const shard = node.shards().find((each) => each.group === group);
    // A follower of a busy shard is always a little behind.
    const holder = shard?.leader ?? node.nodes().find(({ id, up }) => up && shard?.replicas.includes(id))?.id;
    if (group === null || holder === undefined) throw new Error("no replica of the key is up");
    const [id, space, version] = [randomUUID(), spaceOf(header), headerVersion(header)];
    await this.#call(holder, { type: "take", id, key, group, space, version });
    return binaryBytes(`${holder}:${id}`);
  }

  #call(at: NodeId, call: Call): Promise<Uint8Array> {
    return at === this.#node.inquiries.self ? this.#perform(call) : this.#peers.call(at, call);
  }

  async #perform(call: Call): Promise<Uint8Array> {
    const name = call.id + call.key;
    const page = new ByteWriter();
    if (call.type === "release") this.#release(name);
    else if (call.type === "take") await this.#hold(name, call);
    else {
      const held = this.#held.get(name);
      if (held === undefined) throw new Error("the snapshot is gone");
      held.timer.refresh();
      for (const { id, value } of await fieldsOf(held, call.from)) {
        page.bytes(binaryBytes(id));
        page.bytes(value);
      }
    }
    return page.finish();
  }

  async #hold(name: string, { key, group, space, version }: Extract<Call, { type: "take" }>): Promise<void> {
    const snapshot = await stored<ShardSnapshot>((done) => accessOf(this.#node).snapshot(group, done));
    try {
      const [found] = (await pageOf(snapshot, stateOf(snapshot.meta).keySpace, key, 1)).entries;
      const header = found?.id === key && typeName(found.value) === "hash" ? found.value : null;
      if (header === null || headerVersion(header) < version || spaceOf(header) !== space)
        throw new Error("the replica is behind, or the key has moved");
      if (this.#held.size >= MAX_SNAPSHOTS) throw new Error(`the node holds ${MAX_SNAPSHOTS} snapshots`);
      this.#release(name);
      this.#held.set(name, {
        snapshot,
        header,
        timer: setTimeout(() => this.#release(name), IDLE_MS).unref(),
      });
    } catch (error) {
      snapshot.release();
      throw error;
    }
  }

  #release(name: string): void {
    const held = this.#held.get(name);
    this.#held.delete(name);
    clearTimeout(held?.timer);
    held?.snapshot.release();
  }
}

const pageOf = (snapshot: ShardSnapshot, space: string, from: string, limit: number): Promise<LoadedRange> =>
  stored((done) => snapshot.range({ ...PAGE, space, from, limit }, done));

async function fieldsOf({ snapshot, header }: Held, from: string): Promise<LoadedRange["entries"]> {
  const loaded = isPacked(header)
    ? undefined
    : await pageOf(snapshot, elementSpace(header), from, PAGE.limit);
  return loadedElements(header, { from, limit: PAGE.limit }, loaded)!.entries;
}

/** One command's view of a directory. Nothing is written before `save`, so a failed command has no effect. */
import { DEFAULT_SETTINGS, KEPT_CHANGES } from "../../../api/types/directory/limits.ts";
import { TYPES } from "../../../api/types/table.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import type { RecordReader, RecordWriter } from "../../../core/records.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { Failure } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { firstSerialAt, maxCommandNumberAt } from "./old-data/sparse-serials.ts";
import type { Draft } from "../../engine/keys/draft.ts";
import { draftOf, findCollection } from "../../engine/keys/elements.ts";
import { type Header, withCount } from "../../engine/records/header.ts";
import { findKeyToWrite, storeCollection, storeKeyQuietly } from "../../engine/keys/keys.ts";
import { refuse } from "../../engine/refusal.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { Tree } from "../../engine/tree/tree.ts";
import { type Entry, Index, type Ownership, type Root, type Server, RecordTable } from "./records.ts";
import { commandAtSerial, FIRST_DENSE_SERIAL } from "./serials.ts";

export const DIRECTORY = TYPES.directory.code;

export const NEVER: Millis = Number.MAX_SAFE_INTEGER;

function newRoot(serial: number): Root {
  return {
    serial,
    version: serial,
    serversVersion: serial,
    leases: [],
    ended: [],
    due: NEVER,
    keys: 0,
    transfers: [],
    rebalancedAt: 0,
    settings: DEFAULT_SETTINGS,
    totals: { assigned: 0, moved: 0, orphaned: 0, forgotten: 0, expired: 0, shunned: 0 },
  };
}

export class DirectoryState {
  readonly context: ShardContext;
  readonly now: Millis;
  readonly draft: Draft;
  readonly root: Root;
  readonly servers: RecordTable<number, Server>;
  readonly ownerships: RecordTable<number, Ownership>;
  readonly entries: RecordTable<string, Entry>;
  readonly owned: Index;
  /** Orders that their server has not confirmed. */
  readonly orders: Index;
  /** Recalls that have not been carried out. */
  readonly recalls: Index;
  /** One entry for each of the latest versions: a key, or nothing where the servers changed. */
  readonly changes: Tree;
  readonly #key: string;
  readonly #header: Header | undefined;
  readonly #roots: RecordTable<"", Root>;
  #up: readonly Server[] | undefined;
  /** Whether to notify watchers; renewals and reports do not. */
  #notifies = false;

  constructor(records: RecordReader, context: ShardContext, key: string, now = context.time) {
    const header = findCollection(records, context, key, DIRECTORY);
    if (header instanceof Failure) refuse(header);
    const draft = draftOf(records, context, header);
    this.context = context;
    this.now = now;
    this.draft = draft;
    this.#key = key;
    this.#header = header;
    this.#roots = new RecordTable(draft, "m");
    this.root = this.#roots.find("") ?? newRoot(0);
    this.servers = new RecordTable(draft, "s");
    this.ownerships = new RecordTable(draft, "t");
    this.entries = new RecordTable(draft, "k");
    this.owned = new Index(draft, "T");
    this.orders = new Index(draft, "O");
    this.recalls = new Index(draft, "R");
    this.changes = new Tree(draft, "C");
    const { clusterVersion, shard } = context;
    const floor = firstSerialAt(clusterVersion, Math.min(shard.floor, maxCommandNumberAt(clusterVersion)));
    if (this.root.serial < floor) this.#skipTo(floor);
  }

  /** Creates the directory if it is absent. Other changes leave an absent directory absent. */
  create(): void {
    if (this.#header !== undefined) return;
    const { clusterVersion, version, lastTaken } = this.context;
    const command = Math.max(version, lastTaken + 1);
    if (command > maxCommandNumberAt(clusterVersion))
      refuse("this shard has run out of fencing tokens for new directories");
    this.#roots.add("", Object.assign(this.root, newRoot(firstSerialAt(clusterVersion, command))));
  }

  /**
   * After commands were lost: skips every number that they could have issued, and resets all client caches.
   */
  skipAhead(): void {
    this.#skipTo(firstSerialAt(this.context.clusterVersion, this.context.version));
  }

  #skipTo(first: number): void {
    if (this.#header !== undefined)
      Object.assign(this.root, { serial: first, version: first, serversVersion: first });
  }

  nextSerial(): number {
    this.#notifies = true;
    return ++this.root.serial;
  }

  /** The server, while its lease runs. */
  leased(lease: number): Server | undefined {
    const server = this.servers.find(lease);
    return server !== undefined && server.ended === undefined && server.expiry > this.now
      ? server
      : undefined;
  }

  /** All servers with a live lease, oldest first. */
  members(): Server[] {
    return this.root.leases.flatMap((lease) => this.leased(lease) ?? []);
  }

  /** The servers that accept keys. */
  up(): readonly Server[] {
    return (this.#up ??= this.members().filter(({ status }) => status === "up"));
  }

  named(name: string): Server | undefined {
    return this.members().find((server) => server.name === name && server.status !== "replaced");
  }

  ownershipsOf(key: string): Ownership[] {
    return this.entries.find(key)?.tokens.map((token) => this.ownerships.get(token)) ?? [];
  }

  /** Tells caches that the key has other owners. */
  noteChange(key: string): void {
    this.#notifies = true;
    this.root.version++;
    this.changes.insertAt(this.changes.size, binaryBytes(key));
  }

  noteServers(): void {
    this.noteChange("");
    this.root.serversVersion = this.root.version;
    this.#up = undefined;
  }

  save(records: RecordWriter): void {
    const { draft, context, changes } = this;
    if (changes.size > KEPT_CHANGES) changes.removeAt(0, changes.size - KEPT_CHANGES);
    for (const table of [this.#roots, this.servers, this.ownerships, this.entries]) table.flush();
    if (!draft.changed) return;
    const highest = Math.max(this.root.serial, this.root.version);
    if (highest >= FIRST_DENSE_SERIAL && context.clusterVersion >= SINCE.denseSerials)
      context.takeNumbersUpTo(commandAtSerial(highest));
    const old = this.#header;
    // Frees an expired key of this name.
    if (old === undefined) findKeyToWrite(records, context, this.#key);
    draft.writeTo(records);
    if (this.#notifies || old === undefined)
      storeCollection(records, context, this.#key, old, DIRECTORY, draft.size);
    else storeKeyQuietly(records, context, this.#key, old, withCount(old, context.version, draft.size));
  }
}

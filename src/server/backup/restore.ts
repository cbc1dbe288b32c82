/**
 * Restores a backup into a cluster. All preconditions are checked before the first write, and no write
 * replaces a key: a restore that replaces first removes the keys, while they are closed.
 */
import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { REPLICATED_PREFIX } from "../../api/objects/replicated.ts";
import { dueEntriesOf, PROGRESS_FIELD, SERVED_PREFIX, servedName } from "../../api/objects/served.ts";
import { binaryString } from "../../core/bytes.ts";
import { isMerging, promisesOf } from "../../core/replication/replications.ts";
import { plural } from "../../core/text/plural.ts";
import type { Piece } from "../../data/engine/keys/backup-pieces.ts";
import { textOfKey } from "../../data/engine/failures.ts";
import { typeName } from "../../data/engine/keys/header.ts";
import { summaryOf } from "../../node/catalog/keyspace.ts";
import { localityOf } from "../../node/catalog/locality.ts";
import { type ClosedKeys, DEFAULT_KEYSPACE } from "../../node/catalog/state.ts";
import { inParallel, withRetries, type Supervision } from "./attempts.ts";
import { decodeChunk, encodeChunk } from "./chunks.ts";
import {
  type Alarms,
  type Destination,
  emptyTally,
  MAX_ALARMS,
  type RestoreEndpoint,
  type Tally,
  type Target,
} from "./endpoint.ts";
import { BackupError, Interruption } from "./errors.ts";
import { checkKeyLength, checkUnfinished, surveyKeys } from "./replacing.ts";
import { chunksOf, type Manifest, type SavedKeyspace, type Spec } from "./repository/manifest.ts";
import type { Repository } from "./repository/repository.ts";
import { type Demand, lackOfRoom } from "./room.ts";
import { isSelected, keyPrefixOf } from "./selection.ts";
import { checkFit, sizeOfKeys } from "./size-limit.ts";

export interface Transfer {
  readonly saved: SavedKeyspace;
  /** The spec to create if no keyspace of its name exists. */
  readonly into: Spec;
  /** A prefix of full keys as stored in the backup, as a binary string. */
  readonly prefix: string;
  /** Only the keys of the object with this prefix. */
  readonly isObject?: true;
  /** The keys were bound for `default`, but begin with the name of `into`, which therefore gets them. */
  readonly isDiverted?: true;
}

export interface Plan {
  readonly manifest: Manifest;
  readonly transfers: readonly Transfer[];
  readonly code: boolean;
  readonly users: boolean;
  /** Whether the destinations may already contain keys. */
  readonly merges: boolean;
  /** Removes the keys that the destinations have. */
  readonly replaces?: boolean;
  /** Closes also destinations that have keys. */
  readonly closesAll?: boolean;
  /** Command numbers continue above this. With 0, directories are unchanged and can be compared. */
  readonly floor: number;
}

export interface Restored {
  readonly keyspaces: ({ readonly name: string; readonly removed?: number } & Pick<
    Tally,
    "restored" | "kept" | "expired"
  >)[];
  readonly users: readonly string[];
  readonly notes: string[];
}

export type ChunkSource = Pick<Repository, "get" | "getAll" | "verify">;

const SHARDS_AT_ONCE = 4;

const renamed = ({ saved, into, isDiverted }: Transfer, key: string): string =>
  (isDiverted ? "" : keyPrefixOf(into.name)) + key.slice(keyPrefixOf(saved.spec.name).length);

const isOfObject = ({ saved }: Transfer, key: string): boolean =>
  [REPLICATED_PREFIX, SERVED_PREFIX].some((prefix) =>
    key.startsWith(prefix, keyPrefixOf(saved.spec.name).length),
  );

/** A lock of the backup would return to a holder whose token has been superseded. */
const isLock = ({ header }: Piece): boolean =>
  header !== null && header.length > 0 && typeName(header) === "lock";

/** Damage in the backup's source. A shard would refuse the whole chunk for it. */
const isEmptyCollection = ({ header, follows, elements }: Piece): boolean =>
  follows === "" &&
  elements.length === 0 &&
  header !== null &&
  !["string", "unknown"].includes(typeName(header));

function keysOf(transfer: Transfer): ClosedKeys {
  const [keyspace, prefix] = [transfer.into.name, renamed(transfer, transfer.prefix)];
  return { keyspace, prefix: prefix === keyPrefixOf(keyspace) ? "" : prefix };
}

function objectsAmong({ keyspace, prefix }: ClosedKeys): ClosedKeys[] {
  return [REPLICATED_PREFIX, SERVED_PREFIX].flatMap((kind) => {
    const objects = keyPrefixOf(keyspace) + kind;
    if (objects.startsWith(prefix)) return { keyspace, prefix: objects };
    return prefix.startsWith(objects) ? { keyspace, prefix } : [];
  });
}

const wakeSchema = z.object({ at: z.number(), id: z.string() });
const progressSchema = z.object({
  alarm: wakeSchema.nullable(),
  wake: wakeSchema.optional(),
  waiting: wakeSchema.optional(),
});

/** The entries of the due index for the timers and messages in a piece of a served object. */
function dueEntriesIn({ saved }: Transfer, { key, elements }: Piece): Alarms["hints"] {
  const object = servedName(key.slice(keyPrefixOf(saved.spec.name).length));
  const progress = object === null ? undefined : elements.find(({ id }) => id === PROGRESS_FIELD);
  if (progress === undefined) return [];
  try {
    const { data } = progressSchema.safeParse(JSON.parse(binaryString(progress.value)));
    return data === undefined ? [] : dueEntriesOf(object!, data);
  } catch (error) {
    // Any program may have a key of such a name.
    if (error instanceof SyntaxError) return [];
    throw error;
  }
}

function fits(saved: Spec, target: Spec): boolean {
  if (isMerging(saved.replication) || isMerging(target.replication))
    return saved.conflicts === target.conflicts;
  return promisesOf(target.replication).ordered || !promisesOf(saved.replication).ordered;
}

export class Restore {
  readonly #endpoint: RestoreEndpoint;
  readonly #repository: ChunkSource;
  readonly #plan: Plan;
  readonly #supervision: Supervision;
  /** Those of the plan, and after `check` the diverted ones. */
  #transfers: Transfer[];
  /** Prefixes of the backup's keys that belong to a keyspace which is not to be replaced. */
  readonly #leftOut: Transfer[] = [];
  /** Null until `close`. False: the cluster is too old to close keys. */
  #closes: boolean | null = null;
  readonly #hints = new Map<string, Alarms["hints"]>();
  /** The keyspaces whose keys `#divert` has looked for. */
  readonly #searched = new Set<string>();
  /** For the transfers that were surveyed: the bytes in each shard of the backup. */
  readonly #sizes = new Map<Transfer, readonly number[]>();
  #bytesDone = 0;
  #hasOpened = false;
  readonly #emptyCollections = new Set<string>();
  readonly #limitNotes: string[] = [];
  /** The transfers in which keys of objects were sent. */
  readonly #withObjects = new Set<Transfer>();

  constructor(endpoint: RestoreEndpoint, repository: ChunkSource, plan: Plan, supervision: Supervision) {
    this.#endpoint = endpoint;
    this.#repository = repository;
    this.#plan = plan;
    this.#supervision = supervision;
    this.#transfers = [...plan.transfers];
  }

  /** Writes nothing. */
  async check(): Promise<void> {
    const { manifest, transfers, code } = this.#plan;
    await this.#inspectAll();
    const needed = chunksOf({
      keyspaces: transfers.map(({ saved }) => saved),
      code: code ? manifest.code : [],
    });
    await this.#repository.verify(needed, this.#supervision.signal, undefined, (done) =>
      this.#supervision.onProgress("checking the backup", { done, total: needed.length, unit: "chunk" }),
    );
    if (this.#replaces || transfers.some(({ isObject }) => isObject)) await this.#checkPresent();
    for (const [at, target] of (await this.#inspectAll()).entries()) {
      await this.#checkSize(this.#transfers[at]!, target);
      await this.#divert(this.#transfers[at]!, target.others ?? []);
    }
    await this.#checkRoom();
  }

  /** How much a merge adds is not known beforehand. Like any restore, it stops when a node has no room to spare. */
  async #checkRoom(): Promise<void> {
    const targets = await this.#inspectAll();
    const transfers = this.#transfers.filter(
      ({ isDiverted }, at) =>
        this.#replaces || (targets[at]!.closes === true && !targets[at]!.hasKeys && !isDiverted),
    );
    const lack = async () =>
      lackOfRoom(await inParallel(transfers, 1, (transfer) => this.#demandOf(transfer)), this.#replaces);
    if ((await lack()) === null) return;
    // The sizes in the manifest are those of whole keyspaces, before compression.
    for (const transfer of transfers) if (!this.#sizes.has(transfer)) await this.#survey(transfer);
    const refusal = await lack();
    if (refusal !== null) throw refusal;
  }

  /** Whether all keys are back and open to clients. Alarms and users come after that. */
  get hasOpened(): boolean {
    return this.#hasOpened;
  }

  get #replaces(): boolean {
    return this.#plan.replaces === true;
  }

  /** A misspelled name, or a moment after the mistake, must not replace keys with nothing. */
  async #checkPresent(): Promise<void> {
    const counts = await inParallel(this.#transfers, 1, (transfer) => this.#survey(transfer));
    if (counts.every((count) => count === 0))
      throw new BackupError(
        `the backup has ${this.#transfers[0]?.isObject ? "no such object" : "none of these keys"}; nothing was changed`,
        "Check the name, or choose an earlier moment with --at (kvorum backup list).",
      );
    const empty = this.#transfers.filter(({ isObject }, at) => !isObject && counts[at] === 0);
    if (empty.length > 0)
      throw new BackupError(
        `the backup has none of these keys in ${empty.map(({ saved }) => saved.spec.name).join(", ")}; nothing was changed`,
        "Name only the others with --keyspace, or choose an earlier moment with --at (kvorum backup list).",
      );
    // An object is looked for as both kinds.
    this.#transfers = this.#transfers.filter(({ isObject }, at) => !isObject || counts[at]! > 0);
  }

  /** Throws what would otherwise stop a replacement halfway. Returns the number of keys in the backup. */
  async #survey(transfer: Transfer): Promise<number> {
    const { keys, longest, sizes } = await surveyKeys(
      transfer.saved.shards.map((hashes) => this.#repository.getAll(hashes)),
      (key) => (isSelected(transfer, key) ? renamed(transfer, key) : null),
      this.#supervision.signal,
    );
    this.#sizes.set(transfer, sizes);
    const { spec } = await this.#inspect(transfer);
    checkKeyLength(spec ?? transfer.into, longest);
    if (spec !== null && this.#replaces) await this.#withRetries(() => this.#endpoint.converge(spec.name));
    return keys;
  }

  async #checkSize({ saved, into, prefix }: Transfer, { spec, hasKeys }: Target): Promise<void> {
    const { name, limits } = spec ?? into;
    const hasOtherKeys =
      (hasKeys && !this.#replaces) || (spec !== null && prefix.length > keyPrefixOf(saved.spec.name).length);
    const { maxBytes = 0, eviction } = limits;
    if (maxBytes === 0) return;
    const bytes = await sizeOfKeys(this.#repository.getAll(saved.shards.flat()), prefix);
    const savedMaxBytes = saved.spec.limits.maxBytes ?? 0;
    const note = checkFit({ name, maxBytes, eviction, savedMaxBytes, bytes, hasOtherKeys });
    if (note !== null) this.#limitNotes.push(note);
  }

  async #demandOf(transfer: Transfer): Promise<Demand> {
    const { keyspace, prefix } = keysOf(transfer);
    const disks = await this.#withRetries(() => this.#endpoint.disks(keyspace, prefix));
    return {
      sizes: this.#sizes.get(transfer) ?? [transfer.saved.bytes],
      replicas: transfer.into.replicas,
      disks,
    };
  }

  #inspectAll(): Promise<Target[]> {
    return inParallel(this.#transfers, 1, (transfer) => this.#inspect(transfer));
  }

  /** Throws unless the transfer may go ahead. */
  async #inspect(transfer: Transfer): Promise<Target> {
    const { saved, into, prefix } = transfer;
    const target = await this.#withRetries(() =>
      this.#endpoint.inspect(into.name, renamed(transfer, prefix), into.regions),
    );
    const { spec, hasKeys } = target;
    if (this.#replaces && target.closes !== true)
      throw new BackupError(
        "this cluster cannot replace keys yet",
        "Finish its upgrade to release 0.4 first.",
      );
    checkUnfinished(into.name, target, this.#replaces, this.#plan.manifest.time);
    const aside = `--keyspace ${saved.spec.name} --as NAME restores into a new keyspace.`;
    if (spec !== null && !fits(saved.spec, spec))
      throw new BackupError(
        `${into.name} (${summaryOf(spec)}) cannot hold the backup's keys (${summaryOf(saved.spec)})`,
        aside,
      );
    const found =
      spec === null
        ? `${DEFAULT_KEYSPACE} already has keys with the prefix "${into.name}:"`
        : `${into.name} already has keys${prefix === "" ? "" : " with this prefix"}`;
    if (hasKeys && !this.#plan.merges && !this.#replaces)
      throw new BackupError(
        `${found}, which may be newer; nothing was restored`,
        `--merge keeps them and adds what is missing. --replace deletes them first. ${aside}`,
      );
    return target;
  }

  /** Adds a transfer for each of these keyspaces that would hide keys of the transfer in `default`. */
  async #divert(transfer: Transfer, keyspaces: readonly string[]): Promise<void> {
    const { saved } = transfer;
    // What was hidden when the backup was taken comes back as it was.
    const unseen = new Set(
      keyspaces.filter(
        (name) =>
          !this.#searched.has(name) &&
          !this.#transfers.some((other) => other.saved.spec.name === name && other.into.name === name),
      ),
    );
    if (unseen.size === 0) return;
    for (const name of unseen) this.#searched.add(name);
    for await (const stored of this.#repository.getAll(saved.shards.flat())) {
      this.#supervision.signal.throwIfAborted();
      for (const { key } of decodeChunk(stored)) {
        const name = /^[^:]+(?=:)/.exec(renamed(transfer, key))?.[0] ?? "";
        if (!key.startsWith(transfer.prefix) || !unseen.delete(name)) continue;
        const owned = `${keyPrefixOf(saved.spec.name)}${name}:`;
        const prefix = owned.startsWith(transfer.prefix) ? owned : transfer.prefix;
        const diverted = { saved, prefix, into: { ...saved.spec, name }, isDiverted: true } as const;
        if (this.#replaces && prefix !== transfer.prefix) {
          this.#leftOut.push(diverted);
          continue;
        }
        const target = await this.#inspect(diverted);
        await this.#checkSize(diverted, target);
        if (target.spec === null) continue;
        const added = { ...diverted, into: target.spec };
        if (this.#replaces) await this.#survey(added);
        // A replacement diverts all keys of a transfer, or none.
        if (this.#replaces) this.#sizes.set(transfer, []);
        this.#transfers.push(added);
      }
    }
  }

  /**
   * Closes the destinations to clients. One that has keys is in use and stays open, since each missing key comes
   * back whole; only its objects, which consist of several, are closed, unless the plan says `closesAll`.
   */
  async close(): Promise<void> {
    const targets = await this.#inspectAll();
    this.#closes = targets.every(({ closes }) => closes === true);
    if (!this.#closes) return;
    const keys = this.#replaces
      ? this.#replacedKeys()
      : this.#transfers.flatMap((transfer, at) =>
          targets[at]!.hasKeys && this.#plan.closesAll !== true
            ? [{ ...keysOf(transfer), inUse: true as const }, ...objectsAmong(keysOf(transfer))]
            : keysOf(transfer),
        );
    try {
      await this.#withRetries(() => this.#endpoint.close(keys));
      // A client may have written, or created a keyspace, just before.
      for (const [at, { others = [] }] of (await this.#inspectAll()).entries())
        await this.#divert(this.#transfers[at]!, others);
      if (this.#transfers.length > targets.length) await this.close();
    } catch (error) {
      // An interrupted restore may have closed them.
      if (!this.#plan.merges && !targets.some(({ isClosed }) => isClosed))
        await this.#withRetries(() => this.#endpoint.open(keys));
      throw error;
    }
  }

  #replacedKeys(): ClosedKeys[] {
    return this.#transfers.map((transfer) => ({
      ...keysOf(transfer),
      replacedWith: this.#plan.manifest.time,
    }));
  }

  /** Returns how many keys were removed for each transfer. */
  async #clear(): Promise<number[]> {
    const keys = this.#replacedKeys();
    await this.#withRetries(() => this.#endpoint.close(keys.map((each) => ({ ...each, isClearing: true }))));
    const counts = await inParallel(this.#transfers, 1, async (transfer) => {
      const selection = { ...keysOf(transfer), ...(transfer.isObject && { isObject: transfer.isObject }) };
      for (let total = 0; ;) {
        this.#supervision.onProgress(`clearing ${selection.keyspace}`);
        const { removed, isDone } = await this.#withRetries(() => this.#endpoint.clear(selection));
        total += removed;
        if (isDone) return total;
      }
    });
    await this.#withRetries(() => this.#endpoint.close(keys));
    return counts;
  }

  async #open(): Promise<void> {
    await this.#withRetries(() => this.#endpoint.open(this.#transfers.map(keysOf)));
    this.#hasOpened = true;
    for (const [keyspace, all] of this.#hints)
      for (let at = 0; at < all.length; at += MAX_ALARMS)
        await this.#withRetries(() =>
          this.#endpoint.alarms({ keyspace, hints: all.slice(at, at + MAX_ALARMS) }),
        );
  }

  async run(): Promise<Restored> {
    const { manifest, code, users } = this.#plan;
    const transfers = this.#transfers;
    const notes = [...manifest.notes, ...this.#limitNotes];
    if (this.#closes === null) await this.close();
    if (!this.#closes)
      notes.push("clients could use the keys while they were restored: not all nodes are upgraded");
    const keyspaces: Restored["keyspaces"] = [];
    for (const { into } of transfers) {
      const spec = await this.#withRetries(() => this.#endpoint.create(into));
      if (summaryOf(spec) !== summaryOf(into))
        notes.push(`${into.name} is ${summaryOf(spec)} here; it was ${summaryOf(into)}`);
      if (!isDeepStrictEqual(localityOf(spec), localityOf(into)))
        notes.push(
          `${into.name} is placed otherwise here; it had ${JSON.stringify(localityOf(into))} (kvorum keyspace alter)`,
        );
      if (!isDeepStrictEqual(spec.limits, into.limits))
        notes.push(`${into.name} has other limits here; they were ${JSON.stringify(into.limits)}`);
    }
    for (const { into, prefix } of this.#leftOut)
      notes.push(`${into.name} is a keyspace now, and stays as it is; --prefix ${prefix} replaces it too`);
    const removed = this.#replaces ? await this.#clear() : null;
    for (const [at, transfer] of transfers.entries()) {
      const { name } = transfer.into;
      const { restored, kept, expired, hidden } = await this.#keyspace(transfer);
      keyspaces.push({ name, restored, kept, expired, ...(removed && { removed: removed[at]! }) });
      if (kept > 0 && !this.#replaces && this.#withObjects.has(transfer))
        notes.push(
          `${name} has objects, and ${plural(kept, "key")} of it ${kept === 1 ? "was" : "were"} already there. ` +
            "An object that was called before the restore lacks the backup's state, and a replicated " +
            "one may not open. To get that state, restore it with --object KEYSPACE:NAME --replace",
        );
      if (hidden > 0)
        notes.push(
          `${plural(hidden, "key")} of ${name} ${hidden === 1 ? "begins" : "begin"} with the name of ` +
            `another keyspace, which hides ${hidden === 1 ? "it" : "them"}` +
            " until `kvorum keyspace take-over`",
        );
    }
    for (const key of this.#emptyCollections)
      notes.push(`${textOfKey(key)} was left out: it is a damaged collection without elements`);
    for (const hash of code ? manifest.code : [])
      notes.push(
        ...(await this.#withRetries(async () => this.#endpoint.code(await this.#repository.get(hash)))),
      );
    if (this.#closes) await this.#open();
    // Restore users last: the first user makes an open cluster require a login, also from this restore.
    return {
      keyspaces,
      notes,
      users: users ? await this.#withRetries(() => this.#endpoint.users(manifest.users)) : [],
    };
  }

  async #keyspace(transfer: Transfer): Promise<Tally> {
    const { saved, into } = transfer;
    const { manifest } = this.#plan;
    const destination = {
      keyspace: into.name,
      floor: this.#plan.floor,
      token: `${manifest.id}/${manifest.time}/${saved.spec.name}`,
    };
    const total = emptyTally();
    await this.#withRetries(() => this.#endpoint.settle(destination));
    await inParallel(saved.shards, SHARDS_AT_ONCE, (hashes) =>
      this.#shard(transfer, destination, hashes, total),
    );
    await this.#withRetries(() => this.#endpoint.settle(destination));
    // A replica that lags would show a part of the keys.
    if (this.#replaces && isMerging(saved.spec.replication))
      await this.#withRetries(() => this.#endpoint.converge(into.name));
    return total;
  }

  async #shard(
    transfer: Transfer,
    destination: Destination,
    hashes: readonly string[],
    total: Tally,
  ): Promise<void> {
    const send = async (stored: Uint8Array, isWanted: (key: string) => boolean) => {
      this.#supervision.signal.throwIfAborted();
      const wanted = decodeChunk(stored).filter(
        (piece) => isWanted(piece.key) && !(this.#replaces && isLock(piece)),
      );
      for (const { key } of wanted.filter(isEmptyCollection)) this.#emptyCollections.add(key);
      const pieces = wanted.filter((piece) => !isEmptyCollection(piece));
      if (pieces.length === 0) return { pieces, isBroken: false };
      if (pieces.some(({ key }) => isOfObject(transfer, key))) this.#withObjects.add(transfer);
      this.#noteAlarms(transfer, pieces);
      const chunk = encodeChunk(pieces.map((piece) => ({ ...piece, key: renamed(transfer, piece.key) })));
      const tally = await this.#withRetries(() => this.#endpoint.keys(destination, chunk));
      for (const fate of Object.keys(total) as (keyof Tally)[]) total[fate] += tally[fate];
      return { pieces, isBroken: tally.broken > 0 };
    };
    const diverted = [...this.#transfers, ...this.#leftOut].filter(
      (other) => other.isDiverted && other !== transfer && other.saved === transfer.saved,
    );
    const isOwn = (key: string): boolean =>
      isSelected(transfer, key) && !diverted.some(({ prefix }) => key.startsWith(prefix));
    /** The chunk in which the latest key began. */
    let start = 0;
    let at = -1;
    for await (const stored of this.#repository.getAll(hashes)) {
      at++;
      const { pieces, isBroken } = await send(stored, isOwn);
      // The earlier pieces were left behind, for example because the key's range has moved.
      if (isBroken) {
        const earlier = hashes.slice(start, at + 1);
        await this.#withRetries(async () => {
          for await (const again of this.#repository.getAll(earlier))
            if ((await send(again, (key) => key === pieces[0]!.key)).isBroken)
              throw new Interruption(
                `a collection of ${destination.keyspace} keeps moving, or another restore is writing it`,
              );
        });
      }
      if (pieces.at(-1)?.follows === "") start = at;
      this.#advance(`restoring ${destination.keyspace}`, transfer.saved);
    }
  }

  #noteAlarms(transfer: Transfer, pieces: readonly Piece[]): void {
    // A whole keyspace brings its own due index.
    if (transfer.prefix === "" && !this.#plan.merges) return;
    const { name } = transfer.into;
    for (const hint of pieces.flatMap((piece) => dueEntriesIn(transfer, piece)))
      if (this.#hints.get(name)?.push(hint) === undefined) this.#hints.set(name, [hint]);
  }

  /**
   * Reports one chunk as done. It counts as an equal share of its keyspace's size, even if a prefix excluded
   * all its keys.
   */
  #advance(task: string, { bytes, shards }: Transfer["saved"]): void {
    this.#bytesDone += bytes / shards.reduce((sum, hashes) => sum + hashes.length, 0);
    this.#supervision.onProgress(task, {
      done: Math.floor(this.#bytesDone),
      total: this.#transfers.reduce((sum, { saved }) => sum + saved.bytes, 0),
      unit: "byte",
    });
  }

  #withRetries<T>(work: () => Promise<T>): Promise<T> {
    return withRetries(this.#supervision, work);
  }
}

/**
 * Restores a backup into a cluster. All preconditions are checked before the first write, and no write
 * replaces a key: a restore that replaces first removes the keys, while they are closed.
 */
import { randomUUID } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { namesOfOwner } from "../../api/objects/keys.ts";
import { REPLICATED_PREFIX } from "../../api/objects/replicated.ts";
import { ALARMS_KEY, SERVED_PREFIX } from "../../api/objects/served.ts";
import { isMerging, promisesOf } from "../../core/replication/replications.ts";
import { plural } from "../../core/text/plural.ts";
import type { Piece } from "../../data/engine/keys/backup-pieces.ts";
import { textOfKey } from "../../data/engine/failures.ts";
import { isCollection, typeName } from "../../data/engine/records/header.ts";
import { type KeySelection, selectorOf } from "../../data/shard/backup/selection.ts";
import { summaryOf } from "../../node/catalog/keyspace.ts";
import { localityOf } from "../../node/catalog/locality.ts";
import { covers, isIncomplete, overlaps, ownersOf, RUN_TOKEN } from "../../node/catalog/restoring.ts";
import { type ClosedKeys, DEFAULT_KEYSPACE, type RestoreRun } from "../../node/catalog/state.ts";
import { inParallel, withRetries, type Supervision } from "./attempts.ts";
import { decodeChunk, encodeChunk } from "./chunks.ts";
import { damageFinder, describeDamage } from "./damaged-keys.ts";
import {
  type Alarms,
  type Destination,
  emptyTally,
  type Finish,
  MAX_ALARMS,
  type RestoreEndpoint,
  type Selection,
  type Tally,
  type Target,
} from "./endpoint.ts";
import { BackupError, Interruption, RestoreStopped } from "./errors.ts";
import { checkKeyLength, checkUnfinished, isOfCommand } from "./replacing.ts";
import { chunksOf, type Manifest, type SavedKeyspace, type Spec } from "./repository/manifest.ts";
import type { Repository } from "./repository/repository.ts";
import { type Demand, lackOfRoom } from "./room.ts";
import { dueEntriesIn, Forecast, type PendingWork } from "./schedules.ts";
import { keyPrefixOf, mayMatchIn, PREFIX_ADVICE, typed } from "./selection.ts";
import { checkFit, sizeOfKeys } from "./size-limit.ts";
import { type KeySurvey, surveyKeys } from "./survey.ts";

/** It selects keys by their names in the backup. With `match`, `into` must not rename them. */
export interface Transfer extends KeySelection {
  readonly saved: SavedKeyspace;
  /** The spec to create if no keyspace of its name exists. */
  readonly into: Spec;
  /** The keys were bound for `default`, but begin with the name of `into`, which therefore gets them. */
  readonly isDiverted?: true;
}

export interface Plan {
  readonly manifest: Manifest;
  readonly transfers: readonly Transfer[];
  readonly code: boolean;
  readonly users: boolean;
  /** The names of the cluster's users before the restore. */
  readonly usersBefore?: string[];
  /** Whether the destinations may already contain keys. */
  readonly merges: boolean;
  /** Equal for the repetitions of a command. The cluster keeps it while the restore is unfinished. */
  readonly command?: string;
  /** Removes the keys that the destinations have. */
  readonly replaces?: boolean;
  /** Closes also destinations that have keys. */
  readonly closesAll?: boolean;
  /** Command numbers continue above this. With 0, directories are unchanged and can be compared. */
  readonly floor: number;
  /** The keys of directories that have a lower token get a new one. */
  readonly leastToken?: number;
  /** Patterns that are meant for all keyspaces of the cluster, also for those that the backup lacks. */
  readonly matchEverywhere?: readonly string[];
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
/** How many batches of alarms go into the last request, whose size is limited. */
const LAST_BATCHES = 50;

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
  isCollection(header) &&
  typeName(header) !== "unknown";

function keysOf(transfer: Transfer): ClosedKeys {
  const [keyspace, prefix] = [transfer.into.name, renamed(transfer, transfer.prefix)];
  return {
    keyspace,
    prefix: prefix === keyPrefixOf(keyspace) ? "" : prefix,
    ...(transfer.match && { match: transfer.match }),
  };
}

const selectionOf = (transfer: Transfer): Selection => ({
  ...keysOf(transfer),
  ...(transfer.isObject && { isObject: true }),
});

const isPartial = ({ prefix, match }: Transfer): boolean => prefix !== "" || match !== undefined;

const EARLIER = "choose an earlier moment with --at (kvorum backup list).";

function objectsAmong({ keyspace, prefix }: ClosedKeys): ClosedKeys[] {
  return [REPLICATED_PREFIX, SERVED_PREFIX].flatMap((kind) => {
    const objects = keyPrefixOf(keyspace) + kind;
    if (objects.startsWith(prefix)) return { keyspace, prefix: objects };
    return prefix.startsWith(objects) ? { keyspace, prefix } : [];
  });
}

/** Throws unless each object, prefix or keyspace that was asked for is among the transfers that have `found` keys. */
function checkFound(transfers: readonly Transfer[], found: readonly Transfer[], replaces: boolean): void {
  const titleOf = ({ isObject, prefix }: Transfer): string =>
    `"${typed(isObject ? namesOfOwner(prefix)[0]! : prefix)}"`;
  const titles = new Set(found.map(titleOf));
  const missing = [...new Set(transfers.map(titleOf))].filter((title) => !titles.has(title)).join(", ");
  const { isObject, prefix = "" } = transfers[0] ?? {};
  if (missing !== "" && !isObject && !replaces)
    throw new BackupError(
      `no key of this backup begins with ${missing}`,
      `Choose an earlier one with --at. ${PREFIX_ADVICE}`,
    );
  if (missing !== "")
    throw new BackupError(
      `the backup has ${isObject ? "no such object" : "none of these keys"}${prefix === "" ? "" : `: ${missing}`}; nothing was changed`,
      `Check the name, or ${EARLIER}${isObject || prefix === "" ? "" : ` ${PREFIX_ADVICE}`}`,
    );
  const empty = transfers.filter((each) => !found.includes(each));
  if (replaces && !isObject && empty.length > 0)
    throw new BackupError(
      `the backup has none of these keys in ${empty.map(({ saved }) => saved.spec.name).join(", ")}; nothing was changed`,
      `Name only the others with --keyspace, or ${EARLIER}`,
    );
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
  #hasClosed = false;
  readonly #run: RestoreRun;
  /** The transfers whose destinations have only what an earlier run of the same command has restored. */
  readonly #continued = new Set<Transfer>();
  /** The transfers whose destinations were empty when a restore of this moment closed them. */
  readonly #beganEmpty = new Set<Transfer>();
  readonly #hints = new Map<string, Alarms["hints"]>();
  /** The keyspaces whose keys `#divert` has looked for, each with the prefix of the transfer. */
  readonly #searched = new Set<string>();
  readonly #surveys = new Map<Transfer, KeySurvey>();
  readonly #forecast = new Forecast();
  /** Deleted objects, as KEYSPACE:NAME, that were not restored because they still have work to do. */
  readonly busyObjects = new Set<string>();
  /** The keyspaces whose numbers have skipped. */
  readonly #settled = new Set<string>();
  #bytesDone = 0;
  #isFinishing = false;
  readonly emptyCollections = new Set<string>();
  /** The keys that contradict themselves in the backup. Empty collections are left out, and the others restored. */
  readonly damagedKeys = new Set<string>();
  /** The destinations with keys that are closed as damaged, which only a repair opens. */
  readonly #withDamage = new Set<string>();
  readonly #limitNotes: string[] = [];
  /** The keyspaces to which keys of objects were sent. */
  readonly #withObjects = new Set<string>();

  constructor(endpoint: RestoreEndpoint, repository: ChunkSource, plan: Plan, supervision: Supervision) {
    this.#endpoint = endpoint;
    this.#repository = repository;
    this.#plan = plan;
    this.#supervision = supervision;
    this.#transfers = [...plan.transfers];
    const { command = "", manifest } = plan;
    this.#run = {
      id: randomUUID(),
      command,
      backup: manifest.id,
      time: manifest.time,
      startedAt: Date.now(),
    };
  }

  /** Writes nothing. */
  async check(): Promise<void> {
    const { manifest, transfers, code } = this.#plan;
    await this.#inspectAll();
    const needed = chunksOf({
      keyspaces: [...new Set(transfers.map(({ saved }) => saved))],
      code: code ? manifest.code : [],
    });
    await this.#repository.verify(needed, this.#supervision.signal, undefined, (done) =>
      this.#supervision.onProgress("checking the backup", { done, total: needed.length, unit: "chunk" }),
    );
    if (this.#replaces || transfers.some(isPartial)) await this.#checkPresent();
    for (const [at, target] of (await this.#inspectAll()).entries()) {
      await this.#checkSize(this.#transfers[at]!, target);
      await this.#divert(this.#transfers[at]!, target.others ?? []);
    }
    await this.#checkUnsaved();
    await this.#checkRoom();
  }

  /** After `check`: the work of the selected objects. Whole keyspaces are only examined for a replacement. */
  get pendingWork(): PendingWork[] {
    return this.#forecast.work;
  }

  /** After `check`, like `pendingWork`: the tables whose `add` can repeat keys. */
  get countingTables(): string[] {
    return [...this.#forecast.countingTables];
  }

  /** Matching keys in a keyspace that the backup lacks would stay as they are, beside others of an earlier time. */
  async #checkUnsaved(): Promise<void> {
    const { matchEverywhere: match } = this.#plan;
    if (match === undefined || !this.#replaces) return;
    const { others = [] } = await this.#withRetries(() => this.#endpoint.inspect(DEFAULT_KEYSPACE, ""));
    const names = this.keyspaces;
    const open = match.filter((each) => !names.some((name) => each.startsWith(`${name}:`)));
    for (const keyspace of [DEFAULT_KEYSPACE, ...others]) {
      if (names.includes(keyspace) || !open.some((each) => mayMatchIn(keyspace, each))) continue;
      if (await this.#find({ keyspace, prefix: "", match: open }))
        throw new BackupError(
          `${keyspace} has keys that match, but is not in the backup; nothing was changed`,
          `To leave it as it is, name the others: --keyspace ${names.join(",")}`,
        );
    }
  }

  async #find(selection: Selection): Promise<boolean> {
    const { hasKeys, cursor } = await this.#withRetries(() => this.#endpoint.find(selection));
    return cursor === undefined ? hasKeys : this.#find({ ...selection, cursor });
  }

  /** The names of the destinations. */
  get keyspaces(): string[] {
    return [...new Set(this.#transfers.map(({ into }) => into.name))];
  }

  #transfersInto(keyspace: string): Transfer[] {
    return this.#transfers.filter(({ into }) => into.name === keyspace);
  }

  /** How much a merge adds is not known beforehand. Like any restore, it stops when a node has no room to spare. */
  async #checkRoom(): Promise<void> {
    const targets = await this.#inspectAll();
    const transfers = this.#transfers.filter(
      ({ isDiverted }, at) => this.#replaces || (!targets[at]!.hasKeys && !isDiverted),
    );
    const lack = async () =>
      lackOfRoom(await inParallel(transfers, 1, (transfer) => this.#demandOf(transfer)), this.#replaces);
    if ((await lack()) === null) return;
    // The sizes in the manifest are those of whole keyspaces, before compression.
    await this.#survey(transfers.filter((transfer) => !this.#surveys.has(transfer)));
    const refusal = await lack();
    if (refusal !== null) throw refusal;
  }

  /** Whether all keys are back, and the request that opens them has been sent. */
  get isFinishing(): boolean {
    return this.#isFinishing;
  }

  get #replaces(): boolean {
    return this.#plan.replaces === true;
  }

  /** A misspelled name, or a moment after the mistake, must not replace keys with nothing. */
  async #checkPresent(): Promise<void> {
    const transfers = this.#transfers;
    const unmatched = new Map(
      transfers
        .flatMap(({ match = [] }) => match)
        .map((each) => [each, selectorOf({ prefix: "", match: [each] })]),
    );
    await this.#survey(transfers, (keyspace, piece, isData) => {
      this.#forecast.add(keyspace, piece);
      for (const [pattern, selects] of unmatched) if (isData && selects(piece.key)) unmatched.delete(pattern);
    });
    if (unmatched.size > 0)
      throw new BackupError(
        `nothing in the backup matches ${[...unmatched.keys()].map((each) => `"${typed(each)}"`).join(" or ")}; nothing was changed`,
        `Objects match by KEYSPACE:NAME, as in 'tickets:acme/*'. Check the pattern, or ${EARLIER}`,
      );
    const found = transfers.filter((each) => {
      const { keys, hasData } = this.#surveys.get(each)!;
      return each.isObject && !this.#replaces ? hasData : keys > 0;
    });
    if (transfers[0]?.match === undefined) checkFound(transfers, found, this.#replaces);
    // A replacement also removes what matches in keyspaces that had nothing of it at the time of the backup.
    const isNeeded = await inParallel(
      transfers,
      1,
      async (each) =>
        found.includes(each) ||
        (each.match !== undefined && this.#replaces && (await this.#inspect(each)).spec !== null),
    );
    this.#transfers = transfers.filter((_, at) => isNeeded[at]);
  }

  /** Throws what would otherwise stop a replacement halfway. */
  async #survey(
    transfers: readonly Transfer[],
    visit?: (keyspace: string, piece: Piece, isData: boolean) => void,
  ): Promise<void> {
    for (const name of new Set(transfers.map(({ into }) => into.name))) {
      const own = transfers.filter(({ into }) => into.name === name);
      const { saved, into } = own[0]!;
      const surveys = await surveyKeys(
        this.#repository,
        saved,
        own,
        this.#supervision.signal,
        (piece, isData) => visit?.(name, piece, isData),
      );
      const { spec } = await this.#inspect(own[0]!);
      for (const [at, transfer] of own.entries()) {
        this.#surveys.set(transfer, surveys[at]!);
        if (surveys[at]!.keys > 0)
          checkKeyLength(spec ?? into, renamed(transfer, surveys[at]!.longest).length);
      }
      if (spec !== null && this.#replaces) await this.#withRetries(() => this.#endpoint.converge(name));
    }
  }

  /** For each shard of the backup, the chunks that may have keys of the transfer. */
  #chunksOf(transfer: Transfer): string[][] {
    const survey = this.#surveys.get(transfer);
    return transfer.saved.shards.map((hashes) => hashes.filter((hash) => survey?.chunks.has(hash) ?? true));
  }

  async #checkSize(transfer: Transfer, { spec, hasKeys }: Target): Promise<void> {
    const { saved, into, prefix, match } = transfer;
    const { name, limits } = spec ?? into;
    const hasOtherKeys =
      (hasKeys && !this.#replaces) ||
      (spec !== null && (match !== undefined || prefix.length > keyPrefixOf(saved.spec.name).length));
    const { maxBytes = 0, eviction } = limits;
    if (maxBytes === 0) return;
    const bytes = await sizeOfKeys(
      this.#repository.getAll(this.#chunksOf(transfer).flat()),
      selectorOf(transfer),
    );
    const savedMaxBytes = saved.spec.limits.maxBytes ?? 0;
    const note = checkFit({ name, maxBytes, eviction, savedMaxBytes, bytes, hasOtherKeys });
    if (note !== null) this.#limitNotes.push(note);
  }

  async #demandOf(transfer: Transfer): Promise<Demand> {
    const { keyspace, prefix } = keysOf(transfer);
    const disks = await this.#withRetries(() => this.#endpoint.disks(keyspace, prefix));
    return {
      sizes: this.#surveys.get(transfer)?.sizes ?? [transfer.saved.bytes],
      replicas: transfer.into.replicas,
      // The keys that do not match keep their space.
      disks: transfer.match === undefined ? disks : disks.map((disk) => ({ ...disk, stored: 0 })),
    };
  }

  #inspectAll(): Promise<Target[]> {
    return inParallel(this.#transfers, 1, (transfer) => this.#inspect(transfer));
  }

  /** Throws unless the transfer may go ahead. */
  async #inspect(transfer: Transfer): Promise<Target> {
    const { saved, into, prefix, match } = transfer;
    const target = await this.#withRetries(() =>
      this.#endpoint.inspect(into.name, renamed(transfer, prefix), into.regions),
    );
    const { spec } = target;
    if (target.hasDamage === true) this.#withDamage.add(into.name);
    checkUnfinished(
      keysOf(transfer),
      target,
      { replaces: this.#replaces, merges: this.#plan.merges },
      this.#run,
    );
    const aside = `--keyspace ${saved.spec.name} --as NAME restores into a new keyspace.`;
    if (spec !== null && !fits(saved.spec, spec))
      throw new BackupError(
        `${into.name} (${summaryOf(spec)}) cannot hold the backup's keys (${summaryOf(saved.spec)})`,
        aside,
      );
    const isContinued = this.#isContinued(transfer, target);
    if (!target.hasKeys || this.#plan.merges || this.#replaces || isContinued) return target;
    const present =
      spec === null ? { keyspace: DEFAULT_KEYSPACE, prefix: keyPrefixOf(into.name) } : keysOf(transfer);
    if (match !== undefined && !(await this.#find({ ...present, match })))
      return { ...target, hasKeys: false };
    const found =
      spec === null
        ? `${DEFAULT_KEYSPACE} already has keys with the prefix "${into.name}:"`
        : `${into.name} already has keys${match ? " that match" : prefix === "" ? "" : " with this prefix"}`;
    throw new BackupError(
      `${found}, which may be newer; nothing was restored`,
      `--merge keeps them and adds what is missing. --replace deletes them first. ${aside}`,
    );
  }

  /** Once this run has closed the keys, the target no longer shows what came before it. */
  #isContinued(transfer: Transfer, { unfinished }: Target): boolean {
    if (!ownersOf(unfinished).includes(this.#run.id)) {
      const isLeft = unfinished.some(
        (each) => each.wasEmpty && isOfCommand(each, this.#run) && covers(each, keysOf(transfer)),
      );
      if (isLeft) this.#continued.add(transfer);
      else this.#continued.delete(transfer);
    }
    return this.#continued.has(transfer);
  }

  /** Adds a transfer for each of these keyspaces that would hide keys of the transfer in `default`. */
  async #divert(transfer: Transfer, keyspaces: readonly string[]): Promise<void> {
    const { saved, match } = transfer;
    const selects = selectorOf(transfer);
    // What was hidden when the backup was taken comes back as it was.
    const unseen = new Set(
      keyspaces.filter(
        (name) =>
          !this.#searched.has(`${name} ${transfer.prefix}`) &&
          !this.#transfers.some((other) => other.saved.spec.name === name && other.into.name === name),
      ),
    );
    if (unseen.size === 0) return;
    for (const name of unseen) this.#searched.add(`${name} ${transfer.prefix}`);
    for await (const stored of this.#repository.getAll(this.#chunksOf(transfer).flat())) {
      this.#supervision.signal.throwIfAborted();
      for (const { key } of decodeChunk(stored)) {
        const name = /^[^:]+(?=:)/.exec(renamed(transfer, key))?.[0] ?? "";
        if (!selects(key) || !unseen.delete(name)) continue;
        const owned = `${keyPrefixOf(saved.spec.name)}${name}:`;
        const prefix = owned.startsWith(transfer.prefix) ? owned : transfer.prefix;
        const diverted = {
          saved,
          prefix,
          into: { ...saved.spec, name },
          isDiverted: true,
          ...(match && { match }),
        } as const;
        if (this.#replaces && prefix !== transfer.prefix && match === undefined) {
          this.#leftOut.push(diverted);
          continue;
        }
        const target = await this.#inspect(diverted);
        await this.#checkSize(diverted, target);
        if (target.spec === null) continue;
        const added = { ...diverted, into: target.spec };
        if (this.#replaces) await this.#survey([added]);
        // All keys of the transfer are diverted.
        if (this.#replaces && prefix === transfer.prefix) this.#surveys.get(transfer)!.sizes.fill(0);
        this.#transfers.push(added);
      }
    }
  }

  /**
   * Closes the destinations to clients. One that has keys is in use and stays open, since each missing key comes
   * back whole; only its objects, which consist of several, are closed, unless the plan says `closesAll`.
   * What patterns select is always closed.
   */
  async close(): Promise<void> {
    const targets = await this.#inspectAll();
    this.#hasClosed = true;
    const unfinished = targets.flatMap((target) => target.unfinished);
    const begun = unfinished.filter(({ wasEmpty, owner }) => wasEmpty && owner?.time === this.#run.time);
    const keys = this.#replaces
      ? this.#replacedKeys()
      : this.#transfers.flatMap((transfer, at) => this.#addedKeys(transfer, targets[at]!));
    const claims = keys.map((each) => ({
      ...each,
      succeeds: ownersOf(unfinished.filter((closed) => overlaps(each, closed))),
    }));
    try {
      await this.#withRetries(() => this.#endpoint.close(claims));
      // A client may have written, or created a keyspace, just before.
      for (const [at, { hasKeys, others = [] }] of (await this.#inspectAll()).entries()) {
        const transfer = this.#transfers[at]!;
        if (!hasKeys || begun.some((each) => covers(each, keysOf(transfer)))) this.#beganEmpty.add(transfer);
        await this.#divert(transfer, others);
      }
      if (this.#transfers.length > targets.length) await this.close();
    } catch (error) {
      // An interrupted restore may have closed them.
      const isUndone = !this.#plan.merges && !targets.some(({ isClosed }) => isClosed);
      if (isUndone && !(error instanceof RestoreStopped))
        await this.#withRetries(() => this.#endpoint.open(keys));
      throw error;
    }
  }

  #addedKeys(transfer: Transfer, { hasKeys }: Target): ClosedKeys[] {
    const keys = keysOf(transfer);
    const wasEmpty = !hasKeys || this.#continued.has(transfer);
    if (wasEmpty) return [{ ...keys, owner: this.#run, wasEmpty }];
    const isClosed = this.#plan.closesAll === true || transfer.match !== undefined;
    const all = isClosed ? [keys] : [{ ...keys, inUse: true as const }, ...objectsAmong(keys)];
    return all.map((each) => ({ ...each, owner: this.#run }));
  }

  #replacedKeys(): ClosedKeys[] {
    return this.#ownKeys().map((keys) => ({ ...keys, replacedWith: this.#plan.manifest.time }));
  }

  #ownKeys(): ClosedKeys[] {
    return this.#transfers.map((transfer) => ({ ...keysOf(transfer), owner: this.#run }));
  }

  /** Returns how many keys were removed for each transfer. */
  async #clear(): Promise<number[]> {
    const keys = this.#replacedKeys();
    await this.#withRetries(() => this.#endpoint.close(keys.map((each) => ({ ...each, isClearing: true }))));
    const counts = await inParallel(this.#transfers, 1, async (transfer) => {
      const selection = selectionOf(transfer);
      for (let total = 0; ;) {
        this.#supervision.onProgress(`clearing ${selection.keyspace}`);
        const { removed, isDone, cursor } = await this.#withRetries(() => this.#endpoint.clear(selection));
        total += removed;
        if (isDone) return total;
        if (cursor !== undefined && transfer.match !== undefined) selection.cursor = cursor;
      }
    });
    await this.#withRetries(() => this.#endpoint.close(keys));
    return counts;
  }

  /** A loaded object would go on to run its timers, also those that the restore takes back. */
  async #unloadObjects(): Promise<void> {
    for (const keyspace of this.keyspaces) {
      const objects = this.#transfersInto(keyspace)
        .filter(({ match }) => this.#replaces || match !== undefined)
        .map(selectionOf);
      if (objects.length > 0) await this.#withRetries(() => this.#endpoint.recall({ keyspace, objects }));
    }
  }

  /** Sets alarms while their objects are still closed. Returns those that must wait, since their index is closed too. */
  async #setAlarms(): Promise<Alarms[]> {
    const waiting: Alarms[] = [];
    for (const [keyspace, hints] of this.#hints) {
      const closed = await this.#withRetries(() => this.#endpoint.unfinished());
      const index = keyPrefixOf(keyspace) + ALARMS_KEY;
      const closure = closed.find(
        (each) => each.keyspace === keyspace && !each.inUse && selectorOf(each)(index),
      );
      // The index has come from the backup, with all its entries.
      if (closure?.owner?.id === this.#run.id && isIncomplete(closure)) continue;
      for (let at = 0; at < hints.length; at += MAX_ALARMS) {
        const alarms = { keyspace, hints: hints.slice(at, at + MAX_ALARMS) };
        if (closure === undefined) await this.#withRetries(() => this.#endpoint.alarms(alarms));
        else waiting.push(alarms);
      }
    }
    return waiting;
  }

  /** The cluster forgets a restore when its keys open, so one request has all that is left (BK26). */
  async #finish(): Promise<string[]> {
    const { manifest, users, usersBefore, leastToken: below = 0 } = this.#plan;
    const alarms = await this.#setAlarms();
    const finish = {
      users: users ? manifest.users : [],
      ...(usersBefore && { usersBefore }),
      keys: this.#ownKeys(),
      alarms,
      recalls: below > 0 ? [...this.#settled].map((keyspace) => ({ keyspace, below })) : [],
    };
    this.#isFinishing = true;
    const send = (request: Finish): Promise<string[]> =>
      this.#withRetries(() => this.#endpoint.finish(request));
    if (alarms.length <= LAST_BATCHES) return send(finish);
    // The first user can lock this restore out. Its keys then stay closed, until it is repeated with a login.
    const added = await send({ ...finish, keys: [], alarms: [], recalls: [] });
    await send({ ...finish, users: [], alarms: [] });
    for (const each of alarms) await this.#withRetries(() => this.#endpoint.alarms(each));
    return added;
  }

  async run(): Promise<Restored> {
    const { manifest, code } = this.#plan;
    const transfers = this.#transfers;
    const notes = [...manifest.notes, ...this.#limitNotes];
    if (!this.#hasClosed) await this.close();
    const keyspaces: Restored["keyspaces"] = [];
    for (const name of this.keyspaces) {
      const { into } = this.#transfersInto(name)[0]!;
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
    await this.#unloadObjects();
    const removals = this.#replaces ? await this.#clear() : null;
    for (const name of this.keyspaces) {
      const own = this.#transfersInto(name);
      const removed = removals?.reduce(
        (sum, count, at) => sum + (transfers[at]!.into.name === name ? count : 0),
        0,
      );
      if (removed === 0 && own.every((each) => this.#surveys.get(each)!.keys === 0)) continue;
      const { restored, kept, expired, hidden } = await this.#keyspace(own);
      keyspaces.push({ name, restored, kept, expired, ...(removed !== undefined && { removed }) });
      const hadKeys = own.some((each) => !this.#beganEmpty.has(each));
      if (kept > 0 && hadKeys && !this.#replaces && this.#withObjects.has(name))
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
    for (const key of this.emptyCollections)
      notes.push(`${textOfKey(key)} was left out: it is a damaged collection without elements`);
    if (this.damagedKeys.size > 0)
      notes.push(`the backup holds ${describeDamage(this.damagedKeys)}. Run \`kvorum verify --repair\``);
    for (const name of this.#withDamage)
      notes.push(`${name} has keys that stay closed as damaged until you run \`kvorum verify --repair\``);
    for (const hash of code ? manifest.code : [])
      notes.push(
        ...(await this.#withRetries(async () => this.#endpoint.code(await this.#repository.get(hash)))),
      );
    return { keyspaces, notes, users: await this.#finish() };
  }

  async #keyspace(transfers: readonly Transfer[]): Promise<Tally> {
    const { saved, into } = transfers[0]!;
    const destination = { keyspace: into.name, floor: this.#plan.floor, token: RUN_TOKEN + this.#run.id };
    const total = emptyTally();
    await this.#withRetries(() => this.#endpoint.settle(destination));
    this.#settled.add(into.name);
    for (const transfer of transfers)
      await inParallel(this.#chunksOf(transfer), SHARDS_AT_ONCE, (hashes) =>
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
      for (const { key } of wanted.filter(isEmptyCollection)) {
        this.emptyCollections.add(key);
        this.damagedKeys.add(key);
      }
      const pieces = wanted.filter((piece) => !isEmptyCollection(piece));
      if (pieces.length === 0) return { pieces, isBroken: false };
      if (pieces.some(({ key }) => isOfObject(transfer, key))) this.#withObjects.add(destination.keyspace);
      this.#noteAlarms(transfer, pieces);
      const chunk = encodeChunk(pieces.map((piece) => ({ ...piece, key: renamed(transfer, piece.key) })));
      const tally = await this.#withRetries(() => this.#endpoint.keys(destination, chunk));
      for (const fate of ["restored", "kept", "expired", "hidden"] as const) total[fate] += tally[fate];
      for (const name of tally.busy ?? []) this.busyObjects.add(`${destination.keyspace}:${name}`);
      return { pieces, isBroken: tally.broken > 0 };
    };
    const diverted = [...this.#transfers, ...this.#leftOut].filter(
      (other) => other.isDiverted && other !== transfer && other.saved === transfer.saved,
    );
    const selects = selectorOf(transfer);
    const isOwn = (key: string): boolean =>
      selects(key) && !diverted.some(({ prefix }) => key.startsWith(prefix));
    const findDamage = damageFinder(this.damagedKeys);
    /** The chunk in which the latest key began. */
    let start = 0;
    let at = -1;
    for await (const stored of this.#repository.getAll(hashes)) {
      at++;
      const { pieces, isBroken } = await send(stored, isOwn);
      for (const piece of pieces) findDamage(piece);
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
      this.#advance(`restoring ${destination.keyspace}`, transfer);
    }
  }

  #noteAlarms(transfer: Transfer, pieces: readonly Piece[]): void {
    // A whole keyspace brings its own due index.
    if (!isPartial(transfer) && !this.#plan.merges) return;
    const { name } = transfer.into;
    for (const hint of pieces.flatMap(dueEntriesIn))
      if (this.#hints.get(name)?.push(hint) === undefined) this.#hints.set(name, [hint]);
  }

  /** Reports one chunk as done. Each that the transfer needs counts as an equal share of its keyspace's size. */
  #advance(task: string, transfer: Transfer): void {
    const { bytes, shards } = transfer.saved;
    this.#bytesDone +=
      bytes /
      (this.#surveys.get(transfer)?.chunks.size ?? shards.reduce((sum, { length }) => sum + length, 0));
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

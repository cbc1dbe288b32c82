/** One object's hash in the cluster: loading and claiming it, and committing to it. */
import { textOf } from "../../../api/objects/messages.ts";
import {
  type Claim,
  CLAIM_FIELD,
  dueEntriesOf,
  type Progress,
  PROGRESS_FIELD,
  progressOf,
  SERVED_FORMAT,
  servedKey,
  TIMER_PREFIX,
  USUAL_FIELDS,
} from "../../../api/objects/served.ts";
import {
  BEFORE_TABLES,
  bytesOfTables,
  fieldRange,
  type Span,
  spansWithout,
  tableField,
} from "../../../api/objects/tables.ts";
import type { Call } from "../../../api/types/call.ts";
import * as hashCalls from "../../../api/types/hash/calls.ts";
import { arrayOf, countOf } from "../../../api/types/replies.ts";
import { word } from "../../../client/calls/operation.ts";
import { accepted } from "../../../client/calls/replies.ts";
import { NotMineError } from "../../../client/directory/errors.ts";
import type { Lookups } from "../../../client/directory/lookups.ts";
import { isDiskFull, ROOM_RETRY_MS } from "../../../client/machine/outcome.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { KvorumError } from "../../../core/errors.ts";
import { remedyFor } from "../../classes/releases/stored-version.ts";
import { UNOWNED } from "../caller/targets.ts";
import { sendRows } from "../lists/sending.ts";
import type { Unsent } from "../messaging/sent.ts";
import { returned } from "../network/answers.ts";
import type { CallTask } from "./tasks.ts";
import { dueChange, type DueIndex } from "../schedule/due-index.ts";
import { whileImporting } from "../tables/migration.ts";
import { uniqueId } from "../unique-id.ts";
import type { Backend } from "../base/backend.ts";
import { type Commits, type Extras, NO_EXTRAS } from "../storage/commits.ts";
import { type Fields, pooledBytes, type StoredFields } from "../base/fields.ts";
import { BLANK_LIFETIME_MS, LoadedState, storedClaim, withProgress } from "../storage/loaded-state.ts";
import type { BatchedReads } from "../storage/batched-reads.ts";
import { type FirstRead, type UsualFields, usualFields } from "../storage/first-read.ts";

export interface StoreBackend extends Backend {
  /** Assigns none. */
  readonly owners: Lookups;
  readonly commits: Commits;
  readonly versions: BatchedReads;
  readonly loads: BatchedReads;
  readonly dueIndex: DueIndex;
}

/** What a load knows beforehand. */
interface Loading {
  readonly token: number;
  readonly first: Promise<FirstRead>;
  /** The object had no owner before this one, so no claim has to stop any. */
  readonly wasAsleep: boolean;
  /** All its tasks are reads, or one of them is going to commit. Followers are neither. */
  readonly onlyReads: boolean;
  readonly willCommit: boolean;
  readonly beforeDecoding: (stored: StoredFields) => Promise<void>;
}

/** The stored state belongs to a later version of the class. */
export class OutdatedError extends KvorumError {
  readonly version: number;

  constructor(version: number, own: number) {
    super(
      "outdated",
      `Its state has version ${version}, and the server has version ${own}. ${remedyFor(version)}`,
      "Update the servers.",
    );
    this.version = version;
  }
}

/** Any odd version stands for an absent key. */
const ABSENT = 1;
/** As much as a shard moves in one step. */
const LARGE_TABLES_BYTES = 1024 * 1024;
const MAX_FIELDS_PER_READ = 10_000;
/** The size of a hash that is written anew, with so much for each field besides its value. */
const MAX_REWRITTEN_BYTES = 4 * 1024 * 1024;
const FIELD_BYTES = 64;

export class ObjectStore {
  /** The version of the hash that was last read or written. */
  version = 0;
  commitCount = 0;
  readonly #backend: StoreBackend;
  readonly #name: string;
  #encodedKey: Uint8Array | null = null;
  /** As of `version`; null while there is no hash. */
  #progress: Progress | null = null;
  /** The fields of a claim that is yet to be written. */
  #claim: Fields | null = null;
  #writtenAt = 0;

  constructor(backend: StoreBackend, name: string) {
    this.#backend = backend;
    this.#name = name;
  }

  get #key(): Uint8Array {
    return (this.#encodedKey ??= this.#backend.names.inside(servedKey(this.#name)));
  }

  compact(): void {
    this.#encodedKey = null;
  }

  get batchesWrites(): boolean {
    return this.#backend.definition.batchesWrites;
  }

  /** The object's count of calls, as committed. */
  get position(): number {
    return this.#progress?.calls ?? 0;
  }

  /** The revision of its tables, as committed. */
  get tablesRevision(): number {
    return this.#progress?.tables?.revision ?? 0;
  }

  /** The version that the hash has now. */
  readVersion(): Promise<number | Error> {
    return new Promise((resolve) =>
      this.#backend.versions.read(this.#key, (found) =>
        resolve(found instanceof Error ? found : countOf(found) % 2 === 1 ? ABSENT : countOf(found)),
      ),
    );
  }

  /** Whether the hash may expire before another commit arrives. */
  get mayExpire(): boolean {
    return this.#progress?.isBlank === true && this.#backend.time() - this.#writtenAt > BLANK_LIFETIME_MS / 2;
  }

  /**
   * Loads and claims the object, and tells the version that its hash had before. Throws
   * `conflict` if it changed in between, `NotMineError`, `OutdatedError`, or why it cannot be loaded.
   * If its state cannot, the `delete` that `deletionOf` finds commits with the claim. `guarded` runs the class's code.
   */
  async load(
    { token, first, wasAsleep, onlyReads, willCommit, beforeDecoding }: Loading,
    deletionOf: (loaded: LoadedState) => CallTask | undefined,
    guarded: (load: () => Promise<LoadedState>) => Promise<LoadedState>,
  ): Promise<{ readonly loaded: LoadedState; readonly version: number; readonly isDeleted: boolean }> {
    const { definition, dueIndex, server } = this.#backend;
    const found = await first;
    if (found.closed !== null) throw found.closed;
    const usual = found.usual ?? (await this.#readUsual());
    const [version, stored] = usual.others === 0 ? [usual.version, usual.fields] : await this.#readAll(usual);
    const claim = storedClaim(stored);
    if (token === UNOWNED || (claim !== null && claim.token > token)) {
      // If the directory confirms the owner with the lower token, the hash was copied from another cluster.
      const { owners, holder } = await this.#backend.owners.ask(this.#name);
      const isElsewhere =
        token === UNOWNED
          ? owners.length > 0 || (holder ?? server) !== server
          : (owners[0]?.name ?? holder) !== server;
      if (isElsewhere) throw new NotMineError(this.#name, owners[0]);
    }
    if (claim !== null && claim.version > definition.version)
      throw new OutdatedError(claim.version, definition.version);
    await beforeDecoding(stored);
    let loaded: LoadedState;
    let deletion: CallTask | undefined;
    try {
      loaded = await guarded(() => LoadedState.of(this.#backend, this.#name, stored));
    } catch (error) {
      if (claim === null || token === UNOWNED || onlyReads || isTransient(error)) throw error;
      loaded = LoadedState.withoutState(this.#backend, this.#name, stored);
      deletion = deletionOf(loaded);
      if (deletion === undefined) throw error;
    }
    // A migration may come out differently each time, so it is stored before it is read.
    const hasUpkeep =
      loaded.tables?.tables.some(({ cursor }) => cursor !== undefined) === true ||
      loaded.tables?.backlog !== undefined;
    if (token === UNOWNED && (loaded.wasMigrated || hasUpkeep)) throw new NotMineError(this.#name);
    const fields = loaded.claim(token);
    const undeleted = deletion === undefined ? null : loaded.progress;
    if (deletion !== undefined) {
      const answer = returned(String(!loaded.isBlank));
      deletion.hasRun = true;
      for (const { method } of loaded.schedule?.timers.endings ?? []) {
        const problem = "The ending does not run, since its object is deleted and cannot be loaded.";
        this.#backend.report(new KvorumError("aborted", problem), this.#name, method);
      }
      loaded.erase(loaded.state, fields);
      // Its removals from lists leave at the next load, which their wake brings about.
      const send = (message: Unsent): unknown =>
        loaded.schedule!.sent.add(message, this.#backend.time(), () => uniqueId(this.#backend.caller.driver));
      sendRows({ host: this.#backend, name: this.#name, send, restart: () => undefined }, loaded, []);
      loaded.replies.add(deletion, answer, ++loaded.calls, this.#backend.time(), fields);
    }
    await loaded.saving;
    loaded.schedule?.save(fields, this.#backend.time(), () => uniqueId(this.#backend.caller.driver));
    const result = { loaded, version: claim === null ? ABSENT : version, isDeleted: deletion !== undefined };
    this.version = result.version;
    this.#progress = claim === null ? null : loaded.progress;
    // The claim can go with the first commit if there is no earlier owner to stop, or nothing to do but read.
    const canWait = !loaded.wasMigrated && deletion === undefined && (loaded.schedule === null || willCommit);
    const isLater =
      claim === null || token === UNOWNED || (canWait && (onlyReads || (wasAsleep && !this.mayExpire)));
    this.#claim = isLater ? fields : null;
    if (isLater) return result;
    if (loaded.imported.length > 0) await this.#import(loaded, stored, { ...claim, token }, fields);
    // A hash that was restored by itself has come without its index entries.
    await dueIndex.add(dueEntriesOf(this.#name, loaded.progress), true);
    await this.#write(fields, loaded.progress);
    // An entry that stayed would load the object again, and so run its constructor.
    if (undeleted !== null) dueIndex.prune(dueChange(this.#name, undeleted, loaded.progress)?.removed ?? []);
    return result;
  }

  /** All fields but those of tables, for a reader that does not claim the object. */
  async readStored(first: UsualFields | null): Promise<StoredFields> {
    const usual = first ?? (await this.#readUsual());
    return usual.others === 0 ? usual.fields : (await this.#readAll(usual))[1];
  }

  /** Writes the rows that a migration has moved into tables. The old state stays until the claim, with `fields`. */
  async #import(loaded: LoadedState, stored: StoredFields, old: Claim, fields: Fields): Promise<void> {
    const before = (this.#progress = progressOf(stored.get(PROGRESS_FIELD)!));
    const tables = whileImporting(before.tables, loaded.tables!);
    const claim = pooledBytes(JSON.stringify({ ...old, format: Math.max(old.format, SERVED_FORMAT) }));
    for (const part of loaded.imported)
      await this.#write(part.set(CLAIM_FIELD, claim), { ...before, tables });
    // Like any claim, these count as no growth. In a full keyspace, the object could otherwise not even be deleted.
    this.#progress = loaded.progress;
    loaded.imported = [];
    loaded.raiseFormat(fields);
  }

  #write(fields: Fields, progress: Progress): Promise<void> {
    return new Promise((resolve, reject) =>
      this.commit(fields, progress, NO_EXTRAS, (error) => (error === null ? resolve() : reject(error))),
    );
  }

  /**
   * Asks for the usual fields by name first. HGETALL scans the node's disk, which a node does for only a few
   * reads at a time, and during which the shard applies no write.
   */
  async #readUsual(): Promise<UsualFields> {
    const [[version, values], [versionOfSize, size]] = await Promise.all([
      this.read(hashCalls.getMany(USUAL_FIELDS)),
      this.read(hashCalls.size()),
    ]);
    return usualFields(version, size === 0 || version === versionOfSize ? size : Infinity, values);
  }

  async #readAll({
    version,
    fields,
    others,
  }: UsualFields): Promise<readonly [version: number, StoredFields]> {
    const progress = fields.has(PROGRESS_FIELD) ? progressOf(fields.get(PROGRESS_FIELD)!) : null;
    if (progress?.tables !== undefined) return this.#readSpans([BEFORE_TABLES]);
    if (progress?.timers?.length === others) {
      const names = progress.timers.map((id) => TIMER_PREFIX + id);
      const [versionOfTimers, values] = await this.read(hashCalls.getMany(names));
      if (versionOfTimers === version && values.every((value) => value instanceof Uint8Array))
        return [version, new Map([...fields, ...names.map((name, at) => [name, values[at]!] as const)])];
    }
    const [versionOfAll, all] = await this.read(hashCalls.getAll());
    return [versionOfAll, new Map(all.map(([field, value]) => [textOf(field), value]))];
  }

  async #readSpans(spans: readonly Span[]): Promise<readonly [version: number, StoredFields]> {
    const stored = new Map<string, Uint8Array>();
    let first: number | undefined;
    for await (const { version, fields } of this.#pages(spans)) {
      if (version !== (first ??= version)) throw new KvorumError("conflict");
      for (const [field, value] of fields) stored.set(field, value);
    }
    return [first!, stored];
  }

  async *#pages(spans: readonly Span[]) {
    for (const span of spans)
      for (let { from } = span; ;) {
        const [version, { fields, hasMore }] = await this.read(
          fieldRange({ ...span, from }, MAX_FIELDS_PER_READ),
        );
        yield { version, fields };
        if (!hasMore) break;
        from = `${fields.at(-1)![0]}\0`;
      }
  }

  /** Whether writing the hash anew without these tables and indexes costs less than removing their fields. */
  async isWorthRewriting(garbage: readonly number[]): Promise<boolean> {
    const [, count] = await this.read(hashCalls.size());
    let left = Math.min(MAX_REWRITTEN_BYTES, (FIELD_BYTES * count) / 2);
    if ((this.#progress?.size ?? 0) + bytesOfTables(this.#progress?.tables) > left) return false;
    for await (const { fields } of this.#pages(spansWithout(garbage))) {
      for (const [field, value] of fields) left -= FIELD_BYTES + field.length + value.length;
      if (left < 0) return false;
    }
    return true;
  }

  /** Turns the changes into all fields that the hash is to have. If another owner has written, their commit fails. */
  async #complete(fields: Fields, garbage: readonly number[]): Promise<void> {
    const [, stored] = await this.#readSpans(spansWithout(garbage));
    for (const [field, value] of stored) if (!fields.has(field)) fields.set(field, value);
    for (const [field, value] of fields)
      if (value === null || garbage.some((id) => field.startsWith(tableField(id, "")))) fields.delete(field);
  }

  /** Linearizable, and with the version that the hash had. */
  async read<R>({ name, rest, decode }: Call<R>): Promise<readonly [version: number, R]> {
    const { caller, names } = this.#backend;
    const [version, reply] = arrayOf(
      await caller.read(
        { kind: "keys", keyspace: names.keyspace, keys: [this.#key] },
        { kind: "command", name: ".versioned", args: [this.#key, word(name), ...rest] },
        { consistency: "linearizable" },
      ),
    );
    return [countOf(version!), decode(accepted(reply!))];
  }

  /** One at a time. Never calls back before it returns. */
  commit(fields: Fields, progress: Progress, extras: Extras, done: (error: Error | null) => void): void {
    const { commits, caller } = this.#backend;
    const { clock } = caller.driver;
    const stored = this.#progress;
    const expiry = progress.isBlank
      ? BLANK_LIFETIME_MS
      : stored?.isBlank === true || progress.isKept === true
        ? 0
        : null;
    const all = this.#claim === null ? fields : new Map([...this.#claim, ...fields]);
    const freed =
      (stored?.size ?? 0) + bytesOfTables(stored?.tables) - progress.size - bytesOfTables(progress.tables);
    const isLarge =
      bytesOfTables(progress.tables) > LARGE_TABLES_BYTES ||
      Boolean(progress.tables?.garbage.length || progress.tables?.backlog) ||
      extras.drops !== undefined;
    const due = dueChange(this.#name, stored, progress, this.#claim !== null);
    const change = { fields: withProgress(all, progress), expiry, freed, isLarge, due, extras };
    this.#claim = null;
    const write = (): void =>
      commits.commit({ key: this.#key, version: this.version }, change, (outcome) => {
        if (isDiskFull(outcome) && extras.waits?.(clock.now()))
          return void clock.setTimer(ROOM_RETRY_MS, write);
        if (typeof outcome !== "number") return done(outcome);
        this.version = outcome;
        this.commitCount++;
        this.#progress = progress;
        if (progress.isBlank) this.#writtenAt = this.#backend.time();
        done(null);
      });
    if (extras.drops === undefined) write();
    else this.#complete(change.fields, extras.drops).then(write, done);
  }
}

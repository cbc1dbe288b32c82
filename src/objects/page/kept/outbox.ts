/** Keeps a page's calls in the browser, and takes over those of pages that have ended (../SPEC.md, "Kept calls"). */
import { inTime, notify } from "../../../client/user-code.ts";
import type { Call, GatewayMessage } from "../../protocol/messages.ts";
import { fromWire } from "../../protocol/values.ts";
import { DEFAULT_MAX_PENDING, type Keeper, type OpenCall } from "../calls.ts";
import type { GatewayLink } from "../connection.ts";
import { definite, PageError } from "../errors.ts";
import type { Runtime } from "../runtime.ts";
import type { PageSession } from "../session.ts";
import { SETTLED, withNotes } from "./notes.ts";
import { type CallStore, type Change, hashOf, idOf, type StoredCall } from "./store.ts";
import type { KeptViews } from "./views.ts";

/** A call that an earlier page has made. */
export interface RestoredCall {
  readonly keyspace: string;
  readonly name: string;
  readonly method: string;
  readonly args: readonly unknown[];
  /** Settles as the call would have. The items of a streamed reply are skipped. */
  readonly result: Promise<unknown>;
  /** Gives the call up, or ends its stream. If it was ever sent, it may have taken effect. */
  cancel(): void;
}

export interface KeepOptions {
  /**
   * Hears of each call that this page takes over from an earlier one, and has to handle its `result`. Default: a
   * call that fails goes to `onError`. The `result` of a call that has expired rejects.
   */
  readonly onRestored?: (call: RestoredCall) => void;
  /** The milliseconds after which a kept view, or the call of a page that has ended, expires. Default: 7 days. */
  readonly maxAge?: number;
  /**
   * Also keeps the last mebibyte of views, with their predictions, for an offline page of the same `release` and login.
   * They take the place of `initial`. Await `clearKeptCalls()` before a logout that leaves the page. Default: false.
   */
  readonly views?: boolean;
}

interface Entry {
  readonly call: OpenCall;
  /** Set if an earlier page has made the call. */
  readonly restored: StoredCall | undefined;
  /** As this page has last read or written it. Undefined while the call is only in memory. */
  stored: StoredCall | undefined;
  /** How it was first given to the store, which may have it from then on. */
  offered?: "stamped" | "unstamped";
  /** The store has refused it, or it has streamed. */
  isInMemory?: boolean;
  /** Set when it is about to be sent. */
  stamp?: number;
  /** Set once that stamp is stored: what its message gets. */
  fields?: Partial<Call>;
  /** Set once it has an outcome. `finish` hands that to the application. */
  end?: { readonly error: PageError | null; readonly stays: boolean; finish(error: PageError | null): void };
}

const SCAN_EVERY_MS = 2000;
const STALLED_AFTER_MS = 5000;
export const DEFAULT_MAX_AGE_MS = 7 * 24 * 3_600_000;
/** The earliest time. For every object, so old a call is too old to run, but is answered if its outcome is known. */
const ONLY_ASK = 0;
/** How far two pages may disagree on the cluster's time. */
const CLOCK_MARGIN_MS = 10_000;
/** An object refuses a stamp that is twice as old. */
const MAX_BACKDATING_MS = 300_000;

const queueOf = ({ object: { address } }: OpenCall): string =>
  JSON.stringify([address.keyspace, address.name]);

const unknown = (cause: PageError, detail: string): PageError =>
  new PageError({ code: "unknown", message: `${cause.message} ${detail}`, definite: false }, { cause });

/** Release 0.5.0 promised to keep a call for any time. Later ones store the member `maxAge`, even if undefined. */
const isExpired = (call: StoredCall, now: number): boolean =>
  "maxAge" in call && now > call.madeAt + (call.maxAge ?? DEFAULT_MAX_AGE_MS);

const EXPIRED = "too long ago (maxAge).";

const notCleared = (): PageError => definite("storage-failed", "The browser has not deleted the kept calls.");

/** For a call that another page has, or may get. A method's own refusal is the same for all pages. */
const ifShared = (error: PageError): PageError =>
  error.definite && !error.public ? unknown(error, "Another page may have sent it.") : error;

export class CallOutbox implements Keeper {
  isLoading = false;
  readonly views: KeptViews | undefined;
  readonly #session: PageSession;
  readonly #runtime: Runtime;
  readonly #connection: GatewayLink;
  readonly #store: CallStore;
  readonly #options: KeepOptions;
  readonly #entries = new Map<OpenCall, Entry>();
  /** By object, the unsettled calls in their order. */
  readonly #queues = new Map<string, Set<Entry>>();
  /** Those that have streamed. Only this page resumes them, and they hold up no other call. */
  readonly #streams = new Set<Entry>();
  /** Those of which the store lacks something. */
  readonly #dirty = new Set<Entry>();
  /** Those that have yet to be stored with their visitor. */
  readonly #ownerless = new Set<Entry>();
  /** The ids of settled calls that the store has failed to delete. */
  readonly #undeleted = new Set<string>();
  /** The store's operations run one at a time, so a scan sees all that this page has written. */
  #turn: Promise<unknown> = Promise.resolve();
  #madeAt = 0;
  #scannedAt = 0;
  #logins = 0;
  #isScanning = false;
  #isWriteDue = false;
  #isFailing = false;
  /** An operation is overdue, and none has succeeded since. It may still take effect. */
  #isStalled = false;
  #unlock: (() => void) | undefined;
  #disconnect: (() => void) | undefined;

  constructor(
    session: PageSession,
    runtime: Runtime,
    connection: GatewayLink,
    store: CallStore,
    options: KeepOptions,
    views: KeptViews | undefined,
  ) {
    this.views = views;
    this.#session = session;
    this.#runtime = runtime;
    this.#connection = connection;
    this.#store = withNotes(store);
    this.#options = options;
    this.#scan();
  }

  get hasAll(): boolean {
    return [...this.#entries.values()].every(({ stored, end }) => end ?? stored?.visitor);
  }

  add(call: OpenCall): void {
    const restored = call.restored as StoredCall | undefined;
    const entry: Entry = { call, restored, stored: restored };
    const queue = this.#queues.get(queueOf(call)) ?? new Set();
    this.#entries.set(call, entry);
    this.#queues.set(queueOf(call), queue.add(entry));
    if (!restored) {
      this.#ownerless.add(entry);
      this.#save(entry);
    } else if (restored.isPredicted && call.object.predictions.base === undefined)
      // Its prediction has ended with its page, so the first view waits for the effect itself.
      (call.prediction = call.object.predictions.add((view) => view)).isInDoubt = true;
  }

  ready(): ReadonlyMap<OpenCall, Partial<Call>> {
    const ready = new Map(Array.from(this.#streams, ({ call, fields }) => [call, fields!]));
    const { limits } = this.#connection.welcome!;
    for (const queue of this.#queues.values()) {
      const [first] = queue;
      let [room, isBlocked] = [limits.openCalls, false];
      for (const entry of queue) {
        // An object orders the calls of one session only.
        if (room-- === 0 || entry.restored?.session !== first!.restored?.session) break;
        if (entry.stamp === undefined) {
          entry.stamp = this.#connection.time;
          this.#save(entry);
        }
        // A call that is stored without its stamp has to wait, or a later page would run it again.
        if (this.#isStalled && !entry.restored && entry.offered !== "unstamped")
          entry.fields ??= { stamp: entry.stamp };
        isBlocked ||= !entry.fields;
        if (!isBlocked) ready.set(entry.call, entry.fields!);
      }
    }
    return ready;
  }

  onItem(call: OpenCall): void {
    const entry = this.#entries.get(call)!;
    if (this.#streams.has(entry)) return;
    entry.isInMemory = true;
    this.#dequeue(entry);
    this.#streams.add(entry);
    this.#save(entry);
  }

  settle(
    call: OpenCall,
    error: PageError | null,
    stays: boolean,
    finish: (error: PageError | null) => void,
  ): void {
    const entry = this.#entries.get(call)!;
    // A result follows its view at once. A failure waits, since it is definite only once the call is deleted.
    if (!error) finish(null);
    else if (!stays && (call.prediction || entry.restored?.isPredicted))
      this.views?.onWrongPrediction(call.object.address);
    entry.end = { error, stays, finish };
    this.#dequeue(entry);
    this.#save(entry);
    if (this.#isStalled) this.#stopWaiting(entry);
  }

  onMessage({ type }: GatewayMessage): void {
    if (type === "welcome") {
      this.isLoading = !this.#isStalled;
      this.#scan(++this.#logins);
    } else if (
      type === "ping" &&
      !this.#isScanning &&
      Math.abs(this.#runtime.clock.now() - this.#scannedAt) > SCAN_EVERY_MS
    )
      this.#scan();
  }

  onChange(): void {
    for (const entry of this.#ownerless) {
      const { stored, call } = entry;
      if (stored && (call.owner.id || (call.owner.token && !stored.token))) this.#save(entry);
    }
  }

  async clear(): Promise<void> {
    const { clock, url } = this.#runtime;
    const clear = async (): Promise<unknown> =>
      this.#delete((await this.#store.read()).filter((call) => call.url === url));
    const cleared = (this.#turn = this.#turn.then(() => this.#attempt(clear)));
    const both = Promise.all([cleared, this.views?.clear() ?? true]);
    if (!(await inTime(clock, STALLED_AFTER_MS, both, notCleared)).every(Boolean)) throw notCleared();
  }

  #delete(calls: readonly StoredCall[]): Promise<(StoredCall | undefined)[]> {
    return this.#store.write(calls.map((call) => [idOf(call), undefined]));
  }

  /** Of several pages that try, the one that deletes a call reports it. Only its own visitor gets its arguments. */
  async #discard(
    calls: readonly StoredCall[],
    reason: string,
    isOwn?: (call: StoredCall) => boolean,
  ): Promise<void> {
    if (calls.length === 0) return;
    for (const call of (await this.#attempt(() => this.#delete(calls))) ?? []) {
      if (!call) continue;
      const error = definite("aborted", `An earlier page has called ${call.method} ${reason}`);
      const failure = call.stamp === undefined ? error : ifShared(error);
      this.#runtime.onError(failure);
      if (!isOwn?.(call)) continue;
      const result = Promise.reject(failure);
      // `onError` has it already.
      result.catch(() => undefined);
      const expired = { ...describe(call), result, cancel: () => undefined };
      notify(() => this.#options.onRestored?.(expired), this.#runtime.onError);
    }
  }

  /** Hands out the view and the failure that wait for a stalled store. */
  #stopWaiting(entry: Entry): void {
    const { call, restored, offered, end } = entry;
    if (restored && call.prediction) call.object.predictions.settle(call.prediction, false);
    if (end?.error) end.finish(restored || offered ? ifShared(end.error) : end.error);
    if (!end || restored || offered) return;
    this.#entries.delete(call);
    this.#dirty.delete(entry);
  }

  #dequeue(entry: Entry): void {
    const queue = this.#queues.get(queueOf(entry.call));
    if (queue?.delete(entry) && queue.size === 0) this.#queues.delete(queueOf(entry.call));
    this.#ownerless.delete(entry);
    this.#streams.delete(entry);
    this.#connection.flushSoon();
  }

  #inTurn(step: () => Promise<void>): void {
    this.#turn = this.#turn.then(step).catch(this.#runtime.onError);
  }

  #save(entry: Entry): void {
    if (!this.#isWriteDue) this.#inTurn(() => this.#write());
    this.#isWriteDue = true;
    this.#dirty.add(entry);
  }

  async #write(): Promise<void> {
    // The connection's flush comes first, so that one transaction stores a call and its stamp.
    await Promise.resolve();
    // The entries may change while they are written.
    const batch = Array.from(this.#dirty, (entry) => [entry, { ...entry }] as const);
    for (const entry of this.#dirty) entry.offered ??= entry.stamp === undefined ? "unstamped" : "stamped";
    this.#dirty.clear();
    this.#isWriteDue = false;
    this.#unlock ??= this.#store.hold(this.#connection.secret);
    let changes = batch.map(([entry]) => [this.#idOf(entry), this.#changeOf(entry)] as const);
    let before = await this.#attempt(() => this.#store.write(changes));
    if (!before) {
      // A full store can still delete. The calls then go on in memory.
      changes = changes.map(([id, change], at) => [
        id,
        batch[at]![1].end?.stays ? change && same : undefined,
      ]);
      before = await this.#attempt(() => this.#store.write(changes));
    } else if (changes.some(([, change]) => change)) this.#isFailing = false;
    if (!before) await this.#noteStamps(batch.map(([, written]) => written));
    batch.forEach(([entry, written], at) =>
      this.#onWritten(entry, written, changes[at]![1], before?.[at], !before),
    );
    if (this.#entries.size === 0) this.#unlock = void this.#unlock();
    this.#connection.flushSoon();
  }

  /** For stored calls that are about to be sent, although the store has refused both their stamps and their deletion. */
  async #noteStamps(entries: readonly Entry[]): Promise<void> {
    const unsent = entries.filter(
      ({ stored, stamp, fields, end }) => stored && stamp !== undefined && !fields && !end,
    );
    if (unsent.length === 0) return;
    const hasLock = (await this.#attempt(() => this.#store.held()))?.includes(this.#connection.secret);
    for (const entry of unsent) {
      const { madeAt, stamp } = entry.stored!;
      // Another page may have run the call. A stamp from before its making is below that page's, so it cannot run again.
      const age = Math.abs(this.#runtime.clock.now() - madeAt) + CLOCK_MARGIN_MS;
      const isSole = hasLock && !entry.restored;
      if (stamp === undefined && !isSole && age > MAX_BACKDATING_MS) continue;
      const safe = isSole ? entry.stamp : Math.max(ONLY_ASK, Math.floor(this.#connection.time - age));
      const id = this.#idOf(entry);
      if (!this.#store.noteOf?.(id)) this.#store.setNote?.(id, String(stamp ?? safe));
    }
  }

  #idOf({ restored, call }: Entry): string {
    return idOf(restored ?? { session: this.#connection.secret, sequence: call.sequence });
  }

  #changeOf({ call, stored, restored, stamp, end, isInMemory }: Entry): Change {
    const visitor = call.owner.id;
    if (isInMemory || (end && !(end.stays && stored && visitor))) return undefined;
    const known = { visitor, token: visitor ? undefined : hashOf(call.owner.token) };
    const sending = stamp !== undefined && { stamp };
    if (stored)
      return (old) => ({ ...sending, ...old, ...known, ...(restored && sending && { isShared: true }) });
    const { sequence, object, method, args, callback } = call;
    const madeAt = (this.#madeAt = Math.max(this.#madeAt, this.#runtime.clock.now()));
    const made = { madeAt, address: object.address, method, args, callback, isPredicted: !!call.prediction };
    return {
      url: this.#runtime.url,
      session: this.#connection.secret,
      sequence,
      ...known,
      ...made,
      maxAge: this.#options.maxAge ?? DEFAULT_MAX_AGE_MS,
      release: this.#runtime.release,
      ...sending,
    };
  }

  /** `written` is the entry as it was written, and `old` what the store had before. */
  #onWritten(
    entry: Entry,
    written: Entry,
    change: Change,
    old: StoredCall | undefined,
    hasFailed: boolean,
  ): void {
    const { stored, restored, stamp, end } = written;
    // Another page has settled it, or may still send it.
    const isTaken = !!stored && (!old || hasFailed);
    if (!hasFailed) entry.stored = typeof change === "function" ? (old ? change(old) : stored) : change;
    if (!entry.stored) entry.isInMemory = true;
    if (!entry.stored || entry.stored.visitor) this.#ownerless.delete(entry);
    if (stamp !== undefined)
      entry.fields ??= {
        stamp: isTaken ? Number(this.#store.noteOf?.(this.#idOf(entry))) || ONLY_ASK : (old?.stamp ?? stamp),
        ...((restored || isTaken || old?.isShared) && { repeated: true }),
        // Other tabs may be sending it too, and need its outcome, so it acknowledges nothing.
        ...(restored && {
          session: restored.session,
          original: restored.sequence,
          release: restored.release,
          acknowledged: 0,
          predicted: false,
        }),
      };
    if (!end) return;
    const { error, stays, finish } = end;
    this.#entries.delete(entry.call);
    if (entry.stored && !stays) {
      this.#undeleted.add(this.#idOf(entry));
      // A later page can still run a call that this one has only asked about.
      if (error?.code !== "unknown" || entry.fields?.stamp !== ONLY_ASK)
        this.#store.setNote?.(this.#idOf(entry), SETTLED);
    }
    if (!error) return;
    if (stays && entry.stored && (old || hasFailed))
      finish(unknown(error, "It is kept, and is sent when its visitor is back."));
    else finish(isTaken || old?.isShared || (restored && old?.stamp !== undefined) ? ifShared(error) : error);
  }

  /** Resolves to undefined if the store fails. */
  async #attempt<T>(operation: () => Promise<T>): Promise<T | undefined> {
    const timer = this.#runtime.clock.setTimer(STALLED_AFTER_MS, () => {
      this.#isStalled = true;
      this.isLoading = false;
      this.#entries.forEach((entry) => this.#stopWaiting(entry));
      this.#report("Its storage does not answer.");
      this.#connection.flushSoon();
      this.#session.onChange();
    });
    try {
      const result = await operation();
      this.#isStalled = false;
      return result;
    } catch (cause) {
      return void this.#report(cause);
    } finally {
      timer.cancel();
    }
  }

  /** A row of failures is reported once. */
  #report(cause: unknown): void {
    const problem = `The browser does not keep calls, so they end with this tab: ${String(cause)}`;
    if (!this.#isFailing) this.#runtime.onError(definite("storage-failed", problem, cause));
    this.#isFailing = true;
  }

  /** Looks for calls whose page has ended. `login` counts the welcomes, if one has caused the scan. */
  #scan(login?: number): void {
    this.#scannedAt = this.#runtime.clock.now();
    this.#isScanning = true;
    this.#inTurn(async () => {
      const [found, haveEnded] = (await this.#attempt(() => this.#findOrphans())) ?? [[], false];
      const now = this.#runtime.clock.now();
      // For `onRestored`, an expired call stays until a login shows whether it is this visitor's.
      const isHere = (call: StoredCall): boolean => call.url === this.#runtime.url;
      const goesNow = (call: StoredCall): boolean =>
        isExpired(call, now) && !(isHere(call) && this.#options.onRestored);
      const orphans = found.filter((call) => isHere(call) && !goesNow(call));
      await this.#discard(found.filter(goesNow), EXPIRED);
      this.#isScanning = false;
      // They need a connection even if the page opens nothing.
      if (this.#logins === 0 && orphans.length > 0)
        this.#disconnect = this.#session.subscribe(() => undefined);
      if (login === this.#logins) {
        this.isLoading = false;
        if (this.#connection.frames) this.#disconnect = void this.#disconnect?.();
        this.#connection.flushSoon();
      }
      // Without locks, their page may be alive. Taking them is safe, but is done only at a login.
      if (haveEnded || login) await this.#restore(orphans, haveEnded);
    });
  }

  /** Resolves to the calls that no living page is known to have, in order, and whether the browser can tell. */
  async #findOrphans(): Promise<[StoredCall[], boolean]> {
    const known = new Set(Array.from(this.#entries.values(), (each) => this.#idOf(each)));
    const others = (await this.#store.read()).filter(
      (call) => !known.has(idOf(call)) && !this.#undeleted.has(idOf(call)),
    );
    // The clock may have been set back.
    for (const { madeAt } of others) this.#madeAt = Math.max(this.#madeAt, madeAt + 1);
    const alive = others.length > 0 ? await this.#store.held() : [];
    const unheld = others.filter(
      ({ session }) => session === this.#connection.secret || !alive?.includes(session),
    );
    // A living page may have settled its calls, and released its lock, since they were read.
    const left = new Set(unheld.length > 0 ? (await this.#store.read()).map(idOf) : []);
    const orphans = unheld.filter((call) => left.has(idOf(call)));
    return [orphans.sort((a, b) => a.madeAt - b.madeAt || a.sequence - b.sequence), alive !== undefined];
  }

  async #restore(orphans: readonly StoredCall[], haveEnded: boolean): Promise<void> {
    const { status, frames } = this.#connection;
    const { logins, maxPending = DEFAULT_MAX_PENDING } = this.#runtime;
    if (orphans.length === 0 || status === "closed") return;
    const named = this.#runtime.visitor?.();
    const visitor = frames ? frames.welcome.visitor : named;
    if (!visitor || (named ?? visitor) !== visitor) return;
    const token = frames && hashOf(logins.proof());
    const isOwn = (call: StoredCall): boolean =>
      call.visitor ? call.visitor === visitor : !!token && call.token === token;
    const expired = new Set(orphans.filter((call) => isExpired(call, this.#runtime.clock.now())));
    for (const call of orphans.filter(isOwn))
      if (!expired.has(call) && this.#entries.size < maxPending) this.#adopt(call, visitor);
    const rank = ({ restored }: Entry): number => restored?.madeAt ?? Number.MAX_VALUE;
    for (const [key, queue] of this.#queues)
      this.#queues.set(key, new Set([...queue].sort((a, b) => rank(a) - rank(b))));
    await this.#discard([...expired], EXPIRED, isOwn);
    // As within one page, a call that the next login cannot claim fails.
    const lost = frames && haveEnded ? orphans.filter((call) => !call.visitor && !isOwn(call)) : [];
    await this.#discard(
      lost,
      "before its login. To say whose calls these are, set connectPage's option visitor.",
    );
  }

  #adopt(restored: StoredCall, id: string): void {
    const { address, method, callback } = restored;
    const made = describe(restored);
    const reply = this.#session.call(address, { method, args: made.args, callback, restored }, undefined, {
      id,
    });
    const call = { ...made, result: outcomeOf(reply), cancel: () => void reply.return!() };
    const { onRestored } = this.#options;
    notify(() => (onRestored ? onRestored(call) : call.result), this.#runtime.onError);
  }
}

const describe = ({ address: { keyspace, name }, method, args }: StoredCall) => ({
  keyspace,
  name,
  method,
  args: args.map((wire) => fromWire(wire)),
});

const same = (stored: StoredCall): StoredCall => stored;

async function outcomeOf(reply: Promise<unknown> & AsyncIterator<unknown>): Promise<unknown> {
  // The iterator throws the same error.
  reply.catch(() => undefined);
  for (;;) {
    const { done, value } = await reply.next();
    if (done) return value;
  }
}

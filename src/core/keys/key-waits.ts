/**
 * Blocking waits without polling, shared by nodes and typed clients: try a command, and retry when its key
 * changes or at the time that its reply named.
 *
 * No wake-up is lost. One counter numbers changes and attempts, and a waiter is due if its key has changed
 * since its last attempt *began*. The start of a watch counts as a change, which covers the unwatched time.
 *
 * Waiters for the same thing form a line (a queue). Only the front retries: if it fails, the others would
 * too. A waiter for several keys joins a line for each.
 *
 * A shard *calls* a blocking pop by its name when its turn has come. Where a watch reports these calls, a
 * change that they account for wakes no other pop.
 */
import { PendingMap } from "../algorithms/pending-map.ts";
import { binaryBytes, binaryString } from "../bytes.ts";
import { reasonOfWatchEnd } from "../reasons.ts";
import type { ErrorCode } from "../errors.ts";
import type { GroupId } from "../ids.ts";
import type { Millis } from "../replication/machine.ts";
import type { Clock, TimerHandle } from "../world.ts";

/**
 * A failed attempt. It must not have caused a watch event on the key, or waiters would wake each other
 * forever.
 */
export interface NotYet {
  /** When an attempt may succeed without any change, as at the end of a lease; null: only after a change. */
  readonly retryAfter: Millis | null;
  /** When this waiter must retry regardless of its position, to keep its place in the shard. */
  readonly refreshAfter?: Millis;
  /** The waiter's position, if the shard decides the order; lowest first. Default: order of arrival. */
  readonly rank?: number;
}

export type WaitEnd = "done" | "timeout" | "cancelled";

export interface WaiterCall {
  /** A binary string. */
  readonly key: string;
  readonly waiter: string;
}

export interface Wait {
  /** The name by which the shard calls it. The waiters of a line all have one, or none has. */
  readonly name?: string | undefined;
  /** It tries when a push to its key is announced with `expect`. */
  readonly isEager?: boolean;
  /** Full keys, including the keyspace prefix. A change to any of them triggers a retry. */
  readonly keys: readonly Uint8Array[];
  /** Names what is waited for. Waiters for one key share a line if this is equal; null shares none. */
  readonly line: string | null;
  /** Infinity: for ever. The first attempt is made in any case, at once. */
  readonly timeout: Millis;
  /**
   * Calls back once; null ends the wait. Must see all committed changes: use a write or a linearizable read.
   */
  attempt(tried: (notYet: NotYet | null) => void): void;
  /**
   * Called once, never during an attempt. An attempt that succeeds after the deadline or a cancellation is
   * `done`.
   */
  ended(end: WaitEnd): void;
  /** Reports that a key's shard has become unreachable, and why. The wait continues unless cancelled. */
  onCutOff?(detail: string): void;
}

type Changes = readonly ({ readonly kind: "flush" } | { readonly kind?: string; readonly key: Uint8Array })[];

interface ShardListener {
  onStart(): void;
  onEvents(
    events: readonly { readonly changes: Changes }[],
    upTo?: number,
    calls?: readonly WaiterCall[],
  ): void;
  onEnd(error: ErrorCode, detail: string): void;
}

export interface KeyWaitsHost {
  readonly clock: Pick<Clock, "now" | "setTimer">;
  groupOf(key: Uint8Array): GroupId | null;
  /** For keyspaces whose keys move: all shards that this shard's keys may move to, including itself. */
  reachOf?(group: GroupId): readonly GroupId[] | undefined;
  /** Watches from now on. Never calls back before it returns or after `close`. */
  watch(group: GroupId, prefix: Uint8Array, listener: ShardListener): { close(): void };
}

/** A watch that is silent for this long is reopened, in case its end was lost. */
export const MAX_SILENCE_MS = 10_000;
/** The retry after a transient failure. */
export const SOON: NotYet & { readonly retryAfter: Millis } = { retryAfter: 100, refreshAfter: 100 };
/** Limit on concurrent attempts per line. */
const MAX_CONCURRENT_ATTEMPTS = 128;
/** Timers overflow after 24 days. */
const MAX_TIMER_MS = 86_400_000;

interface Waiter {
  readonly wait: Wait;
  readonly lines: readonly Line[];
  readonly deadline: Millis;
  rank: number;
  /** The counter when its last attempt began. */
  tried: number;
  retryAt: Millis;
  refreshAt: Millis;
  timer: TimerHandle | null;
  state: "trying" | "waiting" | "over";
  inLine: boolean;
  /** The shard has called it since its last attempt began. */
  isCalled: boolean;
  cancelled: boolean;
}

interface Line {
  readonly waited: WaitedKey;
  readonly name: string | number;
  /** Sorted by rank. A waiter is added when its first attempt ends. */
  readonly waiters: Waiter[];
  /** The number of waiters, including those in their first attempt. */
  size: number;
  /**
   * Consecutive successes. This many waiters try concurrently, so n waiters are served in log n round trips
   * if all can succeed.
   */
  streak: number;
}

interface WaitedKey {
  readonly name: string;
  readonly lines: Map<Line["name"], Line>;
  /** The counter at its last change. */
  changed: number;
  /** The counter at the last change that concerns waiters with a name. */
  stocked: number;
  /** Wakes those waiters if elements are left, as the one that was called may be dead. */
  lateWake: TimerHandle | null;
  watch: SharedWatch | null;
}

/** One for each shard, however many keys are waited for: it covers their common prefix. */
interface SharedWatch {
  readonly group: GroupId;
  readonly keys: Set<WaitedKey>;
  prefix: string;
  /** The counter at its start or the last flush; 0 before. */
  since: number;
  heard: boolean;
  handle: { close(): void } | null;
  timer: TimerHandle | null;
}

export class KeyWaits {
  readonly #host: KeyWaitsHost;
  readonly #keys = new PendingMap<string, WaitedKey>();
  readonly #named = new PendingMap<string, Waiter>();
  readonly #watches = new Map<GroupId, SharedWatch>();
  /** Lines are served in a loop, so that attempts that answer at once do not nest. */
  readonly #toServe = new Set<Line>();
  #serving = false;
  #counter = 0;
  #closed = false;

  constructor(host: KeyWaitsHost) {
    this.#host = host;
  }

  /** Returns the function that cancels it. */
  wait(wait: Wait): () => void {
    const rank = ++this.#counter;
    const names = wait.keys.map((key) => binaryString(key));
    const keys = names.length === 1 ? names : [...new Set(names)];
    const waiter: Waiter = {
      wait,
      lines: keys.map((key) => this.#join(key, wait.line ?? rank)),
      deadline: this.#host.clock.now() + wait.timeout,
      rank,
      tried: 0,
      retryAt: Infinity,
      refreshAt: Infinity,
      timer: null,
      state: "waiting",
      inLine: false,
      isCalled: false,
      cancelled: false,
    };
    if (wait.name !== undefined) this.#named.set(wait.name, waiter);
    this.#try(waiter);
    return () => this.#cancel(waiter);
  }

  /** A push to the key has just been sent: the attempt of an eager waiter follows it, into its log entry. */
  expect(key: Uint8Array): void {
    if (this.#named.size === 0) return;
    let first: Waiter | undefined;
    for (const { waiters } of this.#keys.get(binaryString(key))?.lines.values() ?? []) {
      const waiter = waiters.find(({ state }) => state === "waiting");
      if (waiter !== undefined && waiter.rank < (first?.rank ?? Infinity)) first = waiter;
    }
    if (first?.wait.isEager === true) this.#try(first);
  }

  /** Cancels every wait; later ones end after their first attempt. */
  close(): void {
    this.#closed = true;
    for (const watch of this.#watches.values()) this.#drop(watch);
    const lines = [...this.#keys.values()].flatMap((waited) => [...waited.lines.values()]);
    for (const waiter of lines.flatMap(({ waiters }) => waiters)) this.#cancel(waiter);
  }

  #join(key: string, name: Line["name"]): Line {
    const known = this.#keys.get(key);
    const waited: WaitedKey = known ?? {
      name: key,
      lines: new Map(),
      changed: 0,
      stocked: 0,
      lateWake: null,
      watch: null,
    };
    if (known === undefined) this.#keys.set(key, waited);
    const line = waited.lines.get(name) ?? { waited, name, waiters: [], size: 0, streak: 0 };
    waited.lines.set(name, line);
    line.size++;
    return line;
  }

  #cancel(waiter: Waiter): void {
    waiter.cancelled = true;
    if (waiter.state === "waiting") this.#end(waiter, "cancelled");
  }

  #try(waiter: Waiter): void {
    waiter.timer?.cancel();
    waiter.state = "trying";
    waiter.tried = this.#counter;
    waiter.isCalled = false;
    waiter.wait.attempt((notYet) => {
      for (const line of waiter.lines) line.streak = notYet === null ? line.streak + 1 : 0;
      if (notYet === null) this.#end(waiter, "done");
      else if (waiter.cancelled || this.#closed) this.#end(waiter, "cancelled");
      else if (this.#host.clock.now() >= waiter.deadline) this.#end(waiter, "timeout");
      else this.#stay(waiter, notYet);
    });
  }

  #stay(waiter: Waiter, notYet: NotYet): void {
    const { rank = waiter.rank } = notYet;
    if (!waiter.inLine || rank !== waiter.rank) {
      leaveLines(waiter);
      for (const { waiters } of waiter.lines)
        waiters.splice(waiters.findLastIndex((other) => other.rank <= rank) + 1, 0, waiter);
      waiter.rank = rank;
      waiter.inLine = true;
    }
    const watched = waiter.lines.every(({ waited }) => this.#watch(waited));
    const { retryAfter, refreshAfter } = watched ? notYet : SOON;
    const now = this.#host.clock.now();
    waiter.state = "waiting";
    waiter.retryAt = now + (retryAfter ?? Infinity);
    waiter.refreshAt = now + (refreshAfter ?? Infinity);
    if (waiter.isCalled) this.#try(waiter);
    else this.#setTimer(waiter);
    this.#serve(waiter.lines);
  }

  #setTimer(waiter: Waiter): void {
    const { clock } = this.#host;
    const at = Math.min(waiter.deadline, waiter.retryAt, waiter.refreshAt);
    if (at === Infinity) return;
    waiter.timer = clock.setTimer(Math.min(MAX_TIMER_MS, Math.max(1, at - clock.now())), () => {
      const now = clock.now();
      if (now >= waiter.deadline) this.#end(waiter, "timeout");
      else if (now >= waiter.refreshAt) this.#try(waiter);
      else {
        if (now >= waiter.retryAt) {
          // Due from now on, as after a change.
          waiter.retryAt = Infinity;
          waiter.tried = -1;
        }
        this.#setTimer(waiter);
        this.#serve(waiter.lines);
      }
    });
  }

  #serve(lines: readonly Line[]): void {
    if (this.#closed) return;
    for (const line of lines) if (line.waiters.length > 0) this.#toServe.add(line);
    if (this.#serving) return;
    this.#serving = true;
    try {
      for (const next of this.#toServe) {
        this.#toServe.delete(next);
        for (const waiter of next.waiters.slice(
          0,
          Math.max(1, Math.min(next.streak, MAX_CONCURRENT_ATTEMPTS)),
        ))
          if (waiter.state === "waiting" && waiter.tried < changeFor(waiter, next.waited)) this.#try(waiter);
      }
    } finally {
      this.#serving = false;
    }
  }

  #end(waiter: Waiter, end: WaitEnd): void {
    const { wait, lines } = waiter;
    waiter.state = "over";
    waiter.timer?.cancel();
    leaveLines(waiter);
    if (wait.name !== undefined) this.#named.delete(wait.name);
    for (const line of lines) {
      const { waited } = line;
      if (--line.size === 0) waited.lines.delete(line.name);
      if (waited.lines.size > 0) continue;
      this.#keys.delete(waited.name);
      waited.lateWake?.cancel();
      waited.watch?.keys.delete(waited);
    }
    wait.ended(end);
    this.#serve(lines);
  }

  /** `spared`: keys whose waiters with a name are not woken. */
  #wake(keys: Iterable<WaitedKey>, spared?: ReadonlySet<WaitedKey>): void {
    for (const waited of Array.from(keys)) {
      waited.changed = ++this.#counter;
      if (spared?.has(waited) !== true) waited.stocked = waited.changed;
      for (const line of Array.from(waited.lines.values())) this.#serve([line]);
    }
  }

  /** Lets the called waiters try. Returns the keys at which no other waiter with a name needs to. */
  #onCalls(calls: readonly WaiterCall[], gone: ReadonlySet<WaitedKey>): ReadonlySet<WaitedKey> {
    const spared = new Set(gone);
    for (const waited of gone) {
      waited.lateWake?.cancel();
      waited.lateWake = null;
    }
    for (const { key, waiter: name } of calls) {
      const waited = this.#keys.get(key);
      if (waited === undefined) continue;
      spared.add(waited);
      if (!gone.has(waited))
        waited.lateWake ??= this.#host.clock.setTimer(SOON.retryAfter, () => {
          waited.lateWake = null;
          this.#wake([waited]);
        });
      const waiter = this.#named.get(name);
      if (waiter?.state === "waiting") this.#try(waiter);
      else if (waiter !== undefined) waiter.isCalled = true;
    }
    return spared;
  }

  /** Waiters whose key has moved to another shard retry, and then watch that shard. */
  followKeys(): void {
    for (const watch of Array.from(this.#watches.values())) {
      const reach = this.#host.reachOf?.(watch.group) ?? [watch.group];
      const isThere = ({ name }: WaitedKey): boolean =>
        reach.includes(this.#host.groupOf(binaryBytes(name))!);
      if ([...watch.keys].every(isThere)) continue;
      this.#drop(watch);
      this.#wake(watch.keys);
    }
  }

  /** Returns false if the key currently has no shard. */
  #watch(waited: WaitedKey): boolean {
    if (waited.watch !== null) return true;
    const { name } = waited;
    const own = this.#host.groupOf(binaryBytes(name));
    if (own === null) return false;
    const group = this.#watches.has(own) ? own : (this.#host.reachOf?.(own)?.[0] ?? own);
    let watch = this.#watches.get(group);
    if (watch === undefined) {
      watch = { group, keys: new Set(), prefix: name, since: 0, heard: false, handle: null, timer: null };
      this.#watches.set(group, watch);
      this.#open(watch);
    } else if (!name.startsWith(watch.prefix)) {
      watch.prefix = commonPrefix(name, watch.prefix);
      this.#open(watch);
    }
    watch.keys.add(waited);
    waited.watch = watch;
    // The watch may have started during the attempt.
    waited.changed = Math.max(waited.changed, watch.since);
    waited.stocked = Math.max(waited.stocked, watch.since);
    return true;
  }

  #open(watch: SharedWatch): void {
    const wakeAll = (): void => {
      watch.since = ++this.#counter;
      this.#wake(watch.keys);
    };
    watch.handle?.close();
    watch.since = 0;
    watch.handle = this.#watchAll(watch.group, binaryBytes(watch.prefix), {
      onStart: wakeAll,
      onEvents: (events, _upTo, calls) => {
        watch.heard = true;
        const changed = new Set<WaitedKey>();
        const gone = new Set<WaitedKey>();
        for (const change of events.flatMap(({ changes }) => changes)) {
          if (!("key" in change)) return wakeAll();
          const waited = this.#keys.get(binaryString(change.key));
          if (waited === undefined) continue;
          changed.add(waited);
          if (change.kind === "set") gone.delete(waited);
          else gone.add(waited);
        }
        return this.#wake(changed, calls && this.#onCalls(calls, gone));
      },
      onEnd: (error, detail) => {
        watch.since = 0;
        this.#review(watch, SOON.retryAfter);
        if (reasonOfWatchEnd(error, detail) !== "cut-off") return;
        const lines = [...watch.keys].flatMap((waited) => [...waited.lines.values()]);
        for (const { wait } of new Set(lines.flatMap(({ waiters }) => waiters))) wait.onCutOff?.(detail);
      },
    });
    this.#review(watch, MAX_SILENCE_MS);
  }

  /** Combines the shards' watches into one, which ends as soon as any of them does. */
  #watchAll(group: GroupId, prefix: Uint8Array, listener: ShardListener): { close(): void } {
    const groups = this.#host.reachOf?.(group);
    if (groups === undefined) return this.#host.watch(group, prefix, listener);
    const close = (): void => handles.forEach((handle) => handle.close());
    const onEnd = (error: ErrorCode, detail: string): void => {
      close();
      listener.onEnd(error, detail);
    };
    const handles = groups.map((each) => this.#host.watch(each, prefix, { ...listener, onEnd }));
    return { close };
  }

  /** A watch outlives its waiters until this review, so that consecutive waits reuse it. */
  #review(watch: SharedWatch, after: Millis): void {
    watch.heard = false;
    watch.timer?.cancel();
    watch.timer = this.#host.clock.setTimer(after, () => {
      if (watch.keys.size === 0 || watch.since === 0) {
        // The retries report any permanent error, such as a dropped keyspace; otherwise they open a new
        // watch.
        this.#drop(watch);
        this.#wake(watch.keys);
      } else if (watch.heard) this.#review(watch, MAX_SILENCE_MS);
      else this.#open(watch);
    });
  }

  #drop(watch: SharedWatch): void {
    watch.timer?.cancel();
    watch.handle?.close();
    this.#watches.delete(watch.group);
    for (const waited of watch.keys) waited.watch = null;
  }
}

const changeFor = ({ wait }: Waiter, waited: WaitedKey): number =>
  wait.name === undefined ? waited.changed : waited.stocked;

function leaveLines(waiter: Waiter): void {
  if (waiter.inLine) for (const { waiters } of waiter.lines) waiters.splice(waiters.indexOf(waiter), 1);
  waiter.inLine = false;
}

function commonPrefix(a: string, b: string): string {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return a.slice(0, length);
}

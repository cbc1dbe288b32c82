/**
 * The watches on shards at this node. A watcher is only a position in a shard's history. Nothing is buffered
 * for it, so a slow one costs nothing, and a paused one falls behind until its position is compacted away
 * (`compacted`). Only a watcher of causes has a backlog, from the moment it has caught up with a local replica.
 *
 * The history is the local replica's. If there is none, or it no longer reaches back (a restart empties it),
 * the leader or another replica is polled, so a watch also continues while replicas move.
 *
 * A watch never goes silent: if the local replica is cut off or no replica answers, it ends with `no-leader`.
 * A position of another history (one that the shard has skipped, or not reached) ends it as `compacted`.
 */
import type { WatchEvent, WatchHandle, WatchListener, WatchOptions, WatchRefusal } from "../../api/watch.ts";
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { cutOffDetail, RESHARDED } from "../../core/reasons.ts";
import type { ErrorCode } from "../../core/errors.ts";
import type { GroupId } from "../../core/ids.ts";
import type { WaiterCall } from "../../core/keys/key-waits.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { MERGES_NOW } from "../../core/replication/migration.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { Clock } from "../../core/world.ts";
import type { ChangeEvent, History } from "../../data/engine/state/history.ts";
import { CHANGES_PAGE_BYTES, changesOf, type ChangesPage } from "../../data/shard/changes.ts";
import { commandById } from "../../data/shard/command-table.ts";
import type { CatalogReader } from "../api.ts";
import { CATALOG_BEHIND } from "./catalog-reader.ts";
import { type Room, WatchBacklog } from "./watch-backlog.ts";

export interface WatchesHost {
  readonly clock: Clock;
  readonly limit: number;
  /** Memory for the backlogs of all watchers of causes. */
  readonly backlogBytes: number;
  /** Why watches are refused now, or null. */
  refuses(): WatchRefusal | null;
  /** False: the group is not (or no longer) in the catalog. */
  exists(group: GroupId): boolean;
  /** Absent where `exists` is never outdated. */
  readonly confirmMissing?: CatalogReader["confirmMissing"];
  /** A migration has put a group that merges in its place. */
  isReplaced?(group: GroupId): boolean;
  /** Why the keys with this prefix are not in the group any more, or null. */
  handedOver?(group: GroupId, prefix: string): WatchRefusal | null;
  /** Whether a restore has closed all keys with this prefix. */
  isClosed?(group: GroupId, prefix: string): boolean;
  /** The shards of the group's keyspace, retired ones included; 0 if watchers need not know of resharding. */
  reshardedTo?(group: GroupId): number;
  /** The history of a working local replica that has state, or `mayBeNew`, has applied nothing yet. */
  history(group: GroupId, mayBeNew?: boolean): History | null;
  /** Why the replica here may not hear of changes; null also where there is none. */
  cutOff(group: GroupId): string | null;
  /** `.changes` without events, linearizable. */
  askPresent(group: GroupId, done: (reply: Reply) => void): void;
  /**
   * `.changes` at the leader, or at whatever other replica answers; `after` -1 asks for the present revision.
   */
  ask(group: GroupId, after: number, prefix: Uint8Array, done: (reply: Reply) => void, causes: boolean): void;
}

/** How soon a replica elsewhere is asked again, and how soon a moved or dropped shard is noticed. */
const TICK_MS = 50;
/** The maximum number of concurrent requests to other replicas. */
const MAX_REMOTE_POLLS = 64;
/**
 * A watch outlasts an election, also on a busy machine. Counted in ticks, so a pause of this process is no
 * silence.
 */
const MAX_SILENT_TICKS = 3000 / TICK_MS;
/** For so long after a watch was ended for it, new watches at a replica that is still cut off do not wait. */
const KNOWN_CUT_OFF_MS = 5000;

interface Watcher {
  readonly group: GroupId;
  readonly prefix: string;
  readonly causes: boolean;
  readonly calls: boolean;
  readonly crossings: boolean;
  /** As in `WatchOptions`; infinite for a watcher of this shard alone. */
  readonly shards: number;
  readonly listener: WatchListener;
  /** All events up to this revision were delivered; null until the start is known. */
  at: number | null;
  backlog: WatchBacklog | null;
  started: boolean;
  paused: boolean;
  /** Its events wait for the end of a restore. */
  held: boolean;
  /** A question to another replica waits for its turn, or for its answer. */
  asking: boolean;
  /** Its last question to another replica has not been answered yet, or has failed. */
  unanswered: boolean;
  /** The catalog is being asked whether its group exists. */
  confirming: boolean;
  silentTicks: number;
  /** For how long there has been no usable replica here. */
  remoteTicks: number;
  /** Its position is beyond the replica that serves it. `confirmed`: that replica only lags. */
  ahead: "no" | "unconfirmed" | "confirmed";
}

export class Watches {
  readonly #host: WatchesHost;
  readonly #watchers = new Map<GroupId, Set<Watcher>>();
  #count = 0;
  readonly #room: Room;
  readonly #due = new Set<Watcher>();
  readonly #toAsk = new Set<Watcher>();
  /** When a watch of the group last ended because the replica here was cut off. */
  readonly #cutOffAt = new Map<GroupId, Millis>();
  #asked = 0;
  #scheduled = false;
  #ticking = false;

  constructor(host: WatchesHost) {
    this.#host = host;
    this.#room = { bytes: host.backlogBytes };
  }

  get count(): number {
    return this.#count;
  }

  watch(group: GroupId, options: WatchOptions, listener: WatchListener): WatchHandle {
    const watcher: Watcher = {
      group,
      prefix: options.prefix === undefined ? "" : binaryString(options.prefix),
      causes: options.causes === true,
      calls: options.calls === true,
      crossings: options.crossings === true,
      shards: options.shards ?? Infinity,
      listener,
      at: options.from ?? null,
      backlog: null,
      started: false,
      paused: false,
      held: false,
      asking: false,
      unanswered: false,
      confirming: false,
      silentTicks: 0,
      remoteTicks: 0,
      ahead: "no",
    };
    const others = this.#watchers.get(group);
    if (others === undefined) this.#watchers.set(group, new Set([watcher]));
    else others.add(watcher);
    this.#count++;
    const refusal = this.#host.refuses() ?? this.#tooMany();
    if (refusal === null) this.#schedule(watcher);
    else this.#host.clock.defer(() => this.#end(watcher, refusal.error, refusal.detail, watcher.at));
    return {
      pause: () => void (watcher.paused = true),
      resume: () => {
        if (!watcher.paused) return;
        watcher.paused = false;
        this.#schedule(watcher);
      },
      close: () => this.#forget(watcher),
    };
  }

  #tooMany(): WatchRefusal | null {
    const { limit } = this.#host;
    if (this.#count <= limit) return null;
    return { error: "overloaded", detail: `${limit} shards are being watched here (maxWatches).` };
  }

  /** The replica of the group here has applied something, or has another state. */
  onChanges(group: GroupId): void {
    const watchers = this.#watchers.get(group);
    if (watchers === undefined) return;
    for (const watcher of watchers) this.#schedule(watcher);
  }

  closeAll(): void {
    for (const watcher of [...this.#watchers.values()].flatMap((group) => [...group]))
      this.#end(watcher, "closing", "", watcher.at);
  }

  /** Deliver in a later turn, when applying has finished, so that no listener is called reentrantly. */
  #schedule(watcher: Watcher): void {
    this.#due.add(watcher);
    if (!this.#scheduled) {
      this.#scheduled = true;
      this.#host.clock.defer(() => this.deliverDue());
    }
    this.#tickSoon();
  }

  #tickSoon(): void {
    if (this.#ticking) return;
    this.#ticking = true;
    this.#host.clock.setTimer(TICK_MS, () => this.#tick());
  }

  deliverDue(): void {
    this.#scheduled = false;
    if (this.#due.size === 0) return;
    const due = [...this.#due];
    this.#due.clear();
    for (const watcher of due) this.#deliver(watcher);
  }

  /** Runs only while there are watchers. */
  #tick(): void {
    this.#ticking = false;
    const now = this.#host.clock.now();
    for (const [group, at] of this.#cutOffAt) if (now - at > KNOWN_CUT_OFF_MS) this.#cutOffAt.delete(group);
    for (const [group, watchers] of this.#watchers) {
      const gone = !this.#host.exists(group);
      const isReplaced = gone && this.#host.isReplaced?.(group) === true;
      const here = this.#host.history(group);
      // Without a usable replica here, all that counts is whether others answer.
      const cutOffHere = here === null ? null : this.#host.cutOff(group);
      if (cutOffHere === null) this.#cutOffAt.delete(group);
      for (const watcher of watchers) {
        watcher.remoteTicks = here === null ? watcher.remoteTicks + 1 : 0;
        if (watcher.remoteTicks > MAX_SILENT_TICKS) watcher.backlog?.close();
        // A backlog may depend on a replica that is still new.
        const cutOff = here === null && watcher.backlog !== null ? this.#host.cutOff(group) : cutOffHere;
        const left = this.#host.handedOver?.(group, watcher.prefix) ?? null;
        if (isReplaced) this.#end(watcher, "contradiction", MERGES_NOW, null);
        else if (left !== null) this.#end(watcher, left.error, left.detail, watcher.at);
        else if (gone) this.#endIfMissing(watcher);
        else if (this.#lacksShards(watcher)) this.#endAsResharded(watcher);
        else if (this.#isSilentTooLong(watcher, cutOff)) this.#endAsCutOff(watcher, cutOff, now);
        else if (watcher.held || (watcher.causes && watcher.backlog?.history !== here))
          this.#schedule(watcher);
        else if (here === null || !watcher.started || watcher.unanswered || isForgotten(here, watcher))
          this.#schedule(watcher);
      }
    }
    if (this.#count > 0) this.#tickSoon();
  }

  #endIfMissing(watcher: Watcher): void {
    if (watcher.confirming) return;
    watcher.confirming = true;
    const { confirmMissing = (_group, done) => done(null) } = this.#host;
    confirmMissing(watcher.group, (refusal) => {
      watcher.confirming = false;
      if (refusal === null) this.#end(watcher, "unknown-keyspace", "", watcher.at);
      else if (!this.#host.exists(watcher.group)) this.#end(watcher, "no-leader", CATALOG_BEHIND, watcher.at);
    });
  }

  #lacksShards({ group, shards }: Watcher): boolean {
    return shards < (this.#host.reshardedTo?.(group) ?? 0);
  }

  #endAsResharded(watcher: Watcher): void {
    this.#end(watcher, RESHARDED.error, RESHARDED.detail, watcher.at);
  }

  /** Once for each tick. */
  #isSilentTooLong(watcher: Watcher, cutOff: string | null): boolean {
    const isSilent = cutOff !== null || (watcher.unanswered && !watcher.paused);
    watcher.silentTicks = isSilent ? watcher.silentTicks + 1 : 0;
    return watcher.silentTicks > MAX_SILENT_TICKS || this.#cutOffAt.has(watcher.group);
  }

  #endAsCutOff(watcher: Watcher, cutOff: string | null, now: Millis): void {
    if (cutOff !== null) this.#cutOffAt.set(watcher.group, now);
    const detail = cutOffDetail(cutOff ?? "no replica that follows the shard's leader answers it");
    this.#end(watcher, "no-leader", detail, watcher.at);
  }

  #deliver(watcher: Watcher): void {
    if (!this.#isWatching(watcher)) return;
    if (watcher.started && this.#holds(watcher)) return;
    // A backlog must be there before the first write of a new shard.
    const history = this.#host.history(watcher.group, watcher.causes && watcher.at === 0);
    if (watcher.backlog !== null && this.#deliverBacklog(watcher, watcher.backlog, history)) return;
    if (history === null || isForgotten(history, watcher)) {
      this.#ask(watcher);
      return;
    }
    if (this.#mayTell(watcher)) this.#deliverHistory(watcher, history);
    const hasCaughtUp =
      watcher.at === history.revision || (watcher.ahead === "confirmed" && watcher.at! > history.revision);
    if (watcher.causes && hasCaughtUp && this.#isWatching(watcher))
      watcher.backlog = new WatchBacklog(history, watcher.prefix, this.#room);
  }

  /** The latest revision of a replica that is cut off may be long outdated, so no watch starts there. */
  #mayTell({ started, group }: Watcher): boolean {
    return started || this.#host.cutOff(group) === null;
  }

  #deliverHistory(watcher: Watcher, history: History): void {
    watcher.at ??= history.revision;
    if (!this.#isPlausible(watcher, history.revision)) return;
    watcher.unanswered = false;
    for (let more = true; more && !watcher.paused && this.#isWatching(watcher);) {
      const page = history.after(watcher.at, watcher.prefix, CHANGES_PAGE_BYTES, watcher.causes);
      more = this.#tellLocal(watcher, history, history.start, page);
    }
  }

  /** False: the backlog has ended, so the watcher goes on with a history. `current` is that of the replica here. */
  #deliverBacklog(watcher: Watcher, backlog: WatchBacklog, current: History | null): boolean {
    watcher.unanswered = false;
    for (let more = this.#mayTell(watcher); more && !backlog.isClosed && !watcher.paused;)
      more = this.#tellLocal(watcher, backlog.history, 0, backlog.after(watcher.at!, CHANGES_PAGE_BYTES));
    if (watcher.paused || !this.#isWatching(watcher)) return true;
    // A replica that seems to lag may only be busy with a burst, of which other replicas keep too little.
    if (!backlog.isClosed && current === null) this.#ask(watcher);
    if (!backlog.isClosed && (current === null || current === backlog.history)) return true;
    backlog.close();
    watcher.backlog = null;
    return false;
  }

  /** Whether the watcher has advanced. */
  #tellLocal(
    watcher: Watcher,
    history: History,
    start: number,
    { events, upTo }: Pick<ChangesPage, "events" | "upTo">,
  ): boolean {
    const at = watcher.at!;
    const page = { start, events, upTo, crossings: history.crossings(at, upTo) };
    this.#tell(watcher, page, watcher.calls ? history.calls(at, upTo) : undefined);
    return watcher.at! > at;
  }

  #holds(watcher: Watcher): boolean {
    watcher.held = this.#host.isClosed?.(watcher.group, watcher.prefix) === true;
    if (watcher.held) watcher.unanswered = false;
    return watcher.held;
  }

  /** False: the watcher is beyond `revision`, and the shard is asked whether it has ever been there. */
  #isPlausible(watcher: Watcher, revision: number): boolean {
    if (watcher.at! <= revision) watcher.ahead = "no";
    else if (watcher.ahead !== "confirmed") {
      watcher.ahead = "unconfirmed";
      this.#ask(watcher);
    }
    return watcher.ahead !== "unconfirmed";
  }

  #ask(watcher: Watcher): void {
    if (watcher.asking || watcher.paused || !this.#host.exists(watcher.group)) return;
    watcher.asking = true;
    watcher.unanswered = true;
    this.#toAsk.add(watcher);
    this.#askNext();
  }

  #askNext(): void {
    while (this.#asked < MAX_REMOTE_POLLS) {
      const [watcher] = this.#toAsk;
      if (watcher === undefined) return;
      this.#toAsk.delete(watcher);
      this.#send(watcher);
    }
  }

  #send(watcher: Watcher): void {
    this.#asked++;
    const { group, at, ahead } = watcher;
    const answered = (reply: Reply): void => {
      this.#asked--;
      this.#host.clock.defer(() => this.#askNext());
      watcher.asking = false;
      const page = changesOf(reply);
      // Failures are transient: the next tick asks again.
      if (page instanceof Failure) return;
      watcher.unanswered = false;
      watcher.silentTicks = 0;
      // Drop the page if the watcher has paused or moved meanwhile. It asks again from its position.
      if (watcher.paused || watcher.at !== at || !this.#isWatching(watcher)) return;
      // The backlog may yet get what the other replica has forgotten.
      if (watcher.backlog !== null && page.start > at!) return;
      if (ahead === "unconfirmed") this.#onPresent(watcher, page.upTo);
      else this.#onPage(watcher, page);
    };
    if (ahead === "unconfirmed") this.#host.askPresent(group, answered);
    else this.#host.ask(group, at ?? -1, binaryBytes(watcher.prefix), answered, watcher.causes);
  }

  #onPresent(watcher: Watcher, present: number): void {
    if (watcher.at! > present) {
      const detail = `Revision ${watcher.at} is of another history: the shard is only at ${present}.`;
      this.#end(watcher, "compacted", detail, present);
      return;
    }
    watcher.ahead = "confirmed";
    this.#schedule(watcher);
  }

  #onPage(watcher: Watcher, page: ChangesPage): void {
    watcher.at ??= page.upTo;
    if (!this.#isPlausible(watcher, page.upTo)) return;
    this.#tell(watcher, page);
    if (page.events.length > 0) this.#schedule(watcher);
  }

  #tell(
    watcher: Watcher,
    { start, upTo, events, crossings, hasGrown }: ChangesPage,
    calls?: readonly WaiterCall[],
  ): void {
    const at = watcher.at!;
    // The shard's log may tell of resharding before this node's catalog does.
    const meetsMove = watcher.shards === 0 && (watcher.crossings ? hasGrown === true : crossings.length > 0);
    if (meetsMove || this.#lacksShards(watcher)) {
      this.#endAsResharded(watcher);
      return;
    }
    if (at < start) {
      const detail = `Revision ${at} is forgotten, or of another history; changes are known from ${start} on.`;
      this.#end(watcher, "compacted", detail, start);
      return;
    }
    if (!watcher.started) {
      watcher.started = true;
      watcher.listener.onStart(at);
    }
    if (this.#holds(watcher)) return;
    if (upTo <= at || watcher.paused) return;
    watcher.at = upTo;
    let told = events.map(toWatchEvent);
    if (watcher.crossings) told = [...told, ...crossings].sort((a, b) => a.revision - b.revision);
    if (this.#isWatching(watcher)) watcher.listener.onEvents(told, upTo, calls);
  }

  #end(watcher: Watcher, error: ErrorCode, detail: string, resumeFrom: number | null): void {
    if (!this.#isWatching(watcher)) return;
    this.#forget(watcher);
    watcher.listener.onEnd(error, detail, resumeFrom);
  }

  #isWatching(watcher: Watcher): boolean {
    return this.#watchers.get(watcher.group)?.has(watcher) === true;
  }

  #forget(watcher: Watcher): void {
    const watchers = this.#watchers.get(watcher.group);
    if (watchers?.delete(watcher) !== true) return;
    this.#count--;
    watcher.backlog?.close();
    this.#due.delete(watcher);
    this.#toAsk.delete(watcher);
    if (watchers.size === 0) this.#watchers.delete(watcher.group);
  }
}

/** Whether the local replica has dropped the watcher's next events; another replica may still have them. */
const isForgotten = (history: History, { at, causes }: Watcher): boolean =>
  at !== null && at < history.startFor(at, causes);

function toWatchEvent({ revision, changes }: ChangeEvent): WatchEvent {
  return {
    revision,
    changes: changes.map((change) => {
      if (change.kind === "flush") return change;
      const { kind, cause } = change;
      const key = binaryBytes(change.key);
      const told = kind === "set" ? { kind, key, value: change.value } : { kind, key };
      if (cause === undefined) return told;
      return { ...told, cause: { command: commandById(cause.command)?.name ?? "", expires: cause.expires } };
    }),
  };
}

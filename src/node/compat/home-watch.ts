/**
 * The watch of a client that knows no resharding (src/data/shard/ranges/SPEC.md, R9). It keeps one revision
 * for each home, and gets the changes of the slots that the home began with, wherever they are now. By
 * range, it gets the changes and crossings of the shards that the home stands for.
 *
 * ```
 *   the home alone ──resharded──▶ levelling ──▶ all shards, merged by revision ──more shards──▶ levelling
 * ```
 *
 * A key's revisions grow from shard to shard, so merging by revision keeps its changes in order, and
 * gives the same sequence at every node. An event is delivered once no shard can have an earlier one to
 * come; for that, shards that lag are raised (`levels.ts`).
 *
 * What this means for such clients:
 *
 * - Their watches get each key's changes once and in order, and can resume at any node. For that, a node that
 *   serves them writes to every shard, up to 50 times a second while keys change. An unavailable shard holds up
 *   all changes.
 * - A flush is reported several times. A write that is made while the flush runs may be reported before the last
 *   of them although it survives, so read the keys again after a flush.
 * - Such a watch counts towards `maxWatches` as the original number of shards times the highest number.
 * - An upgraded client cannot resume from a watch revision that an earlier one got after the resharding. Its watch
 *   fails once with `compacted`.
 */
import type { WatchedChange, WatchEvent, WatchHandle, WatchListener, WatchOptions } from "../../api/watch.ts";
import { reasonOfWatchEnd, RESHARDED } from "../../core/reasons.ts";
import type { ErrorCode } from "../../core/errors.ts";
import type { GroupId } from "../../core/ids.ts";
import { homeOfKey, homeOfShard, keyOrderOf } from "../../core/placement/layout.ts";
import { MERGED_REVISIONS } from "../../core/replication/crossings.ts";
import { SINCE } from "../../core/versions.ts";
import type { Clock, TimerHandle } from "../../core/world.ts";
import { CHANGES_PAGE_BYTES } from "../../data/shard/changes.ts";
import type { CatalogKeyspace } from "../catalog/state.ts";
import type { Level, Levels } from "./levels.ts";

export interface HomeWatchHost {
  readonly clock: Clock;
  readonly levels: Levels;
  clusterVersion(): number;
  watch(group: GroupId, options: WatchOptions, listener: WatchListener): WatchHandle;
}

interface FollowedShard {
  readonly handle: WatchHandle;
  /** Its events up to `upTo` that wait for the other shards: one page at most. */
  events: readonly WatchEvent[];
  upTo: number;
  started: boolean;
}

/** Without events, shards are raised when one is so far ahead, so that the position stays one to resume from. */
const QUIET_REVISIONS = 500;
/** Or after this time: a replica that restarts forgets its history, and serves only positions at its present. */
const QUIET_MS = 1000;

export class HomeWatch implements WatchHandle {
  readonly #host: HomeWatchHost;
  readonly #home: GroupId;
  readonly #options: Pick<WatchOptions, "prefix" | "crossings">;
  readonly #listener: WatchListener;
  /** The watch of the home alone, until the keyspace is resharded. */
  #alone: WatchHandle | null = null;
  #shards: readonly FollowedShard[] = [];
  /** How many shards the keyspace had when those were chosen. */
  #known = 0;
  /** Everything up to this revision of the shards was delivered. */
  #at = 0;
  /** The lowest and the highest revision of the shards in the last round. */
  #lowest = 0;
  #highest = 0;
  #isRaising = false;
  #quietTimer: TimerHandle | null = null;
  /** Grows whenever the shards are let go, so that the answers of earlier rounds are ignored. */
  #attempt = 0;
  #started = false;
  /** The client has yet to get a merged position, for which the arrivals at other homes wait. */
  #owesPosition = false;
  #paused = false;

  constructor(
    host: HomeWatchHost,
    home: GroupId,
    { prefix, from, crossings }: WatchOptions,
    listener: WatchListener,
  ) {
    this.#host = host;
    this.#home = home;
    this.#options = { ...(prefix !== undefined && { prefix }), ...(crossings === true && { crossings }) };
    this.#listener = listener;
    if (from !== undefined && from >= MERGED_REVISIONS) this.#merge(from);
    else this.#watchAlone(from);
  }

  pause(): void {
    this.#paused = true;
    this.#alone?.pause();
  }

  resume(): void {
    this.#paused = false;
    if (this.#alone === null) this.#host.clock.defer(() => this.#deliver());
    else this.#alone.resume();
  }

  close(): void {
    this.#attempt++;
    this.#isRaising = false;
    this.#cancelQuietTimer();
    this.#alone?.close();
    this.#alone = null;
    for (const { handle } of this.#shards) handle.close();
    this.#shards = [];
  }

  #watchAlone(from: number | undefined): void {
    const options = { ...this.#options, ...(from !== undefined && { from }), shards: 0 };
    this.#alone = this.#host.watch(this.#home, options, {
      onStart: (revision) => this.#start(revision),
      onEvents: (events, upTo) => this.#listener.onEvents(events, upTo),
      onEnd: (error, detail, resumeFrom) => {
        const canMerge = this.#options.crossings !== true || this.#host.clusterVersion() >= SINCE.grownRanges;
        if (canMerge && reasonOfWatchEnd(error, detail) === "resharded")
          this.#merge(this.#started ? resumeFrom! : from);
        else this.#listener.onEnd(error, detail, resumeFrom);
      },
    });
  }

  #start(revision: number): void {
    if (this.#started) return;
    this.#started = true;
    this.#listener.onStart(revision);
  }

  /** `from` is as the client has it: of the home alone, merged, or undefined for the present. */
  #merge(from: number | undefined): void {
    this.close();
    if (from === undefined) {
      this.#atPresent((revision, level) => this.#follow(revision, level));
      return;
    }
    const revision = from % MERGED_REVISIONS;
    this.#owesPosition ||= from === revision && this.#options.crossings === true;
    this.#raise(0, ({ keyspace, shards }) => {
      // No shard is raised to a revision that only the client knows.
      const reached = from === revision ? shards[keyspace.groups.indexOf(this.#home)]![0] : this.#highest;
      if (revision > reached) this.#endAsCompacted(`Revision ${from} is of another history.`);
      else this.#raise(revision, (level) => this.#follow(revision, level));
    });
  }

  /** Finds a revision that all changes from now on are beyond, in whichever shard. */
  #atPresent(then: (revision: number, level: Level) => void): void {
    this.#raise(0, () => {
      const revision = this.#highest;
      this.#raise(revision, (level) => then(revision, level));
    });
  }

  #raise(revision: number, then: (level: Level) => void): void {
    const attempt = this.#attempt;
    this.#isRaising = true;
    this.#cancelQuietTimer();
    this.#host.levels.raise(this.#home, revision, (level) => {
      if (attempt !== this.#attempt) return undefined;
      this.#isRaising = false;
      if ("error" in level) return this.#end(level.error, level.detail, null);
      const isMore = this.#shards.length > 0 && level.shards.length > this.#known;
      if (isMore) return this.#merge(MERGED_REVISIONS + this.#at);
      const revisions = level.shards.map(([reached]) => reached);
      this.#lowest = Math.min(...revisions);
      this.#highest = Math.max(...revisions);
      return then(level);
    });
  }

  #follow(at: number, { keyspace, shards }: Level): void {
    const home = keyspace.groups.indexOf(this.#home);
    const ranges = keyOrderOf(keyspace);
    // Only an older node shows the client an added shard.
    if (home >= keyspace.layout!.homes!) return this.#end(RESHARDED.error, RESHARDED.detail, null);
    const ofHome = ranges === undefined ? inFirstSlots : betweenHomes;
    this.#at = at;
    this.#known = shards.length;
    this.#shards = keyspace.groups.flatMap((group, i) => {
      if (ranges !== undefined && homeOfShard(ranges, i) !== home) return [];
      // Another shard may have forgotten changes from before it could get keys of this home.
      const [, , unmixedUpTo] = shards[i]!;
      const from = i === home || ranges !== undefined ? at : Math.max(at, unmixedUpTo);
      const options = { ...this.#options, from, shards: shards.length };
      const handle = this.#host.watch(group, options, {
        onStart: () => {
          shard.started = true;
          if (!this.#shards.every(({ started }) => started)) return;
          this.#start(MERGED_REVISIONS + at);
          this.#deliver();
        },
        onEvents: (events, upTo) => {
          shard.events = shard.events.concat(ofHome(keyspace, home, events));
          shard.upTo = upTo;
          if (shard.events.length > 0) handle.pause();
          this.#deliver();
        },
        onEnd: (error, detail) => {
          if (reasonOfWatchEnd(error, detail) === "resharded") this.#merge(MERGED_REVISIONS + this.#at);
          else if (error === "compacted") this.#endAsCompacted(`Shard ${i}: ${detail}`);
          else this.#end(error, detail, null);
        },
      });
      const shard: FollowedShard = { handle, events: [], upTo: from, started: false };
      return shard;
    });
  }

  #deliver(): void {
    const shards = this.#shards;
    if (shards.length === 0 || !shards.every(({ started }) => started)) return;
    const complete = Math.min(this.#lowest, ...shards.map(({ upTo }) => upTo));
    while ((this.#at < complete || this.#owesPosition) && !this.#paused && shards === this.#shards) {
      const { events, upTo } = firstPage(shards, complete);
      this.#at = upTo;
      this.#owesPosition = false;
      for (const shard of shards) {
        shard.events = shard.events.filter(({ revision }) => revision > upTo);
        if (shard.events.length === 0) shard.handle.resume();
      }
      this.#listener.onEvents(events, MERGED_REVISIONS + upTo);
    }
    if (this.#paused || this.#isRaising || shards !== this.#shards) return;
    const lag = this.#furthest - this.#lowest;
    const isHeldUp = shards.some(({ events }) => (events.at(-1)?.revision ?? 0) > this.#lowest);
    if (isHeldUp || lag >= QUIET_REVISIONS) this.#catchUp();
    else if (lag > 0) this.#quietTimer ??= this.#host.clock.setTimer(QUIET_MS, () => this.#catchUp());
  }

  get #furthest(): number {
    return Math.max(this.#highest, ...this.#shards.map(({ upTo }) => upTo));
  }

  #catchUp(): void {
    this.#raise(this.#furthest, () => this.#deliver());
  }

  #cancelQuietTimer(): void {
    this.#quietTimer?.cancel();
    this.#quietTimer = null;
  }

  #endAsCompacted(detail: string): void {
    this.close();
    this.#atPresent((revision) => this.#end("compacted", detail, MERGED_REVISIONS + revision));
  }

  #end(error: ErrorCode, detail: string, resumeFrom: number | null): void {
    this.close();
    this.#listener.onEnd(error, detail, resumeFrom);
  }
}

function inFirstSlots(keyspace: CatalogKeyspace, home: number, events: readonly WatchEvent[]): WatchEvent[] {
  const isOfHome = (change: WatchedChange): boolean =>
    change.kind === "flush" || homeOfKey(keyspace, change.key) === home;
  return events
    .map(({ revision, changes }) => ({ revision, changes: changes.filter(isOfHome) }))
    .filter(({ changes }) => changes.length > 0);
}

/** Makes each arrival wait for the home of its source. Within one home, merging keeps the order. */
function betweenHomes(
  { groups, layout }: CatalogKeyspace,
  home: number,
  events: readonly WatchEvent[],
): WatchEvent[] {
  return events.map(({ follows, ...event }) => {
    // A source that is not known yet makes the next round start over, before this event is delivered.
    const source = follows && groups[homeOfShard(layout!, groups.indexOf(follows.group))];
    if (source === undefined || source === groups[home]) return event;
    return { ...event, follows: { group: source, revision: MERGED_REVISIONS + follows!.revision } };
  });
}

/** Merges events up to `complete` at most. Those of one revision become one, since clients resume after it. */
function firstPage(
  shards: readonly FollowedShard[],
  complete: number,
): { readonly events: readonly WatchEvent[]; readonly upTo: number } {
  const due = shards.flatMap(({ events }) => events.filter(({ revision }) => revision <= complete));
  const events: WatchEvent[] = [];
  let bytes = 0;
  // Crossings, which have no changes, come first in their revision and stay events of their own.
  due.sort((a, b) => a.revision - b.revision || Math.sign(a.changes.length) - Math.sign(b.changes.length));
  for (const { revision, changes, follows } of due) {
    const isSame = events.at(-1)?.revision === MERGED_REVISIONS + revision;
    if (!isSame && bytes >= CHANGES_PAGE_BYTES) return { events, upTo: revision - 1 };
    const before = isSame && events.at(-1)!.changes.length > 0 ? events.pop()!.changes : [];
    events.push({
      revision: MERGED_REVISIONS + revision,
      changes: before.concat(changes),
      ...(follows && { follows }),
    });
    for (const change of changes) bytes += sizeOf(change);
  }
  return { events, upTo: complete };
}

const sizeOf = (change: WatchedChange): number =>
  change.kind === "flush" ? 1 : change.key.length + (change.kind === "set" ? (change.value?.length ?? 0) : 0);

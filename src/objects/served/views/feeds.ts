/**
 * The owner's side of named views: keeps their results up to date, and sends each gateway the differences (SPEC.md).
 */
import { getOrInsert, pushAt } from "../../../core/algorithms/maps.ts";
import { AGAIN, type Answer, type Request } from "../../../api/objects/messages.ts";
import { RETRY_MS } from "../../../client/directory/remote.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { TimerHandle } from "../../../core/world.ts";
import { decodeValue, encodeValue } from "../../classes/encoding.ts";
import { releaseIn } from "../../classes/releases/signature.ts";
import { recordOf, refusal } from "../../state/errors.ts";
import type { Graph } from "../../state/graph.ts";
import { Slots } from "../../state/parts/slots.ts";
import { mayReshape } from "../../state/steps.ts";
import { diff } from "../../views/diff.ts";
import { type Visitor, VisitorIdentity } from "../../views/identity.ts";
import { Instances } from "../../views/instances.ts";
import { Ticker } from "../../views/ticker.ts";
import { sizeOf } from "../../views/tree.ts";
import { HEARTBEAT_MS, MAX_CALLERS } from "../network/follow-wire.ts";
import { returned, threw } from "../network/answers.ts";
import type { OwnedActivation, OwnedObject } from "../owner/owned-object.ts";
import type { CallTask } from "../owner/tasks.ts";
import type { LoadedState } from "../storage/loaded-state.ts";
import { uniqueId } from "../unique-id.ts";
import type { Unseen } from "./list.ts";
import { Query, type QueryTerms, type QueryReader } from "./query.ts";
import { type Outcome, Snapshot } from "./snapshot.ts";
import {
  type Change,
  type Extent,
  type Opening,
  type Poll,
  pollOf,
  reached,
  type ViewUpdate,
} from "../network/view-wire.ts";

/** An update of this size takes no further first result. */
const FULL_UPDATE_BYTES = 4 * 1024 * 1024;

const REFUSED: Outcome = { error: null };
const NOTHING: Outcome = { tree: null };

type ViewedActivation = OwnedActivation & { feeds: Feeds | null };

/** One view that a page has open. */
interface Watch {
  readonly identity: VisitorIdentity;
  /** Null if the class has no `allow`. */
  readonly allowed: QueryReader | null;
  /** Null for a page that only has to be allowed. */
  readonly view: QueryReader | null;
  extent: Extent;
  /** Its list has to be read further. */
  isExtended: boolean;
  /** At the position of the last round, and at the gateway. */
  current?: Outcome;
  sent?: Outcome;
}

/** The watches of one method at one gateway. */
class Feed {
  readonly watches = new Map<number, Watch>();
  readonly name: string;
  /** The tables whose rows have been migrated since the version of the gateway's class. */
  readonly #reshaped: readonly string[];
  task: CallTask | null = null;
  serial = 0;
  updates = 0;
  /** The last update, which is sent again if it was lost. */
  last: { readonly after: string; readonly answer: Answer } | null = null;
  position = 0;
  /** It gets an update even if nothing has changed. */
  isDue = true;
  wasAsked = true;

  constructor(name: string, reshaped: readonly string[]) {
    this.name = name;
    this.#reshaped = reshaped;
  }

  /** A table that its views have read, and whose rows its gateway's version does not know. */
  get unknownTable(): string | undefined {
    return this.#reshaped.find((table) =>
      [...this.watches.values()].some(({ view }) => view?.query.tables.has(table)),
    );
  }

  get mark(): string {
    return this.updates === 0 ? "" : `${this.name}.${this.updates}`;
  }
}

const answerOf = (update: Partial<ViewUpdate>): Answer => returned(JSON.stringify(update));
const REPLACED = answerOf({ after: null });

/** A view may pass rows on as they are, so that a step changes its result without any change of its code. */
function reshapedRows(view: string, table: string): Answer {
  const problem = `The view ${view} reads the table ${table}, whose rows have been migrated to a later version than this program's.`;
  return threw(recordOf(refusal(new KvorumError("outdated", problem))));
}

export class Feeds {
  readonly #activation: ViewedActivation;
  readonly #object: OwnedObject;
  readonly #loaded: LoadedState;
  readonly #unpin: () => void;
  readonly #feeds = new Map<string, Feed>();
  readonly #queries = new Map<string, Query>();
  /** They leave their queries before the next round. */
  readonly #closed: Watch[] = [];
  readonly #ticker: Ticker;
  #graph: Graph;
  /** The position of the last round. */
  #position = -1;
  /** A view waits for an index, whose commits are no calls. */
  #isWaiting = false;
  #isComputing = false;
  #needsRound = false;
  #timer: TimerHandle;

  constructor(activation: ViewedActivation) {
    const { object, loaded } = activation;
    this.#activation = activation;
    this.#object = object;
    this.#loaded = loaded;
    this.#graph = loaded.state.graph;
    this.#unpin = object.host.pin(object.name);
    this.#timer = this.#nextHeartbeat();
    this.#ticker = new Ticker(object.host.caller.driver.clock, () => object.guard(() => this.#compute()));
  }

  /** Takes the request. One that begins a feed has to wait until the loaded state is confirmed. */
  take(task: CallTask, isConfirmed: boolean): boolean {
    const { queue, host } = this.#object;
    const poll = pollOf(task.args!);
    if (!this.#feeds.has(poll.feed) && poll.after === "") {
      if (!isConfirmed) return false;
      const { version } = releaseIn(task.request.signature);
      const reshaped = [...(this.#activation.tables?.declared ?? [])].flatMap(([name, { migrations }]) =>
        mayReshape(migrations, version, host.definition.version) ? name : [],
      );
      this.#feeds.set(poll.feed, new Feed(uniqueId(host.caller.driver), reshaped));
    }
    const feed = this.#feeds.get(poll.feed);
    if (feed !== undefined && poll.serial < feed.serial) queue.settle(task, REPLACED);
    else if (feed === undefined || (poll.after !== feed.mark && poll.after !== feed.last?.after)) {
      this.#drop(poll.feed);
      queue.settle(task, answerOf({ after: poll.after, mark: "" }));
    } else this.#continue(feed, task, poll);
    return true;
  }

  onCommitted(): void {
    if (this.#loaded.calls !== this.#position || this.#isWaiting) this.#object.guard(() => this.#compute());
  }

  close(): void {
    this.#activation.feeds = this.#graph.changed = null;
    this.#timer.cancel();
    this.#ticker.stop();
    this.#unpin();
    for (const id of this.#feeds.keys()) this.#drop(id);
  }

  get #isClosed(): boolean {
    return this.#activation.feeds !== this;
  }

  #continue(feed: Feed, task: CallTask, poll: Poll): void {
    const { queue } = this.#object;
    if (feed.task !== null) queue.settle(feed.task, REPLACED);
    [feed.task, feed.serial, feed.wasAsked] = [null, poll.serial, true];
    for (const id of poll.close) this.#closeWatch(feed, id);
    for (const opening of poll.open) this.#open(feed, task.request, opening, poll.maxBytes);
    if (poll.after === feed.mark) feed.task = task;
    else queue.settle(task, feed.last!.answer);
    if (this.#needsRound) this.#object.guard(() => this.#compute());
    this.#answer(feed);
  }

  #open(
    feed: Feed,
    { method, allow }: Request,
    { id, visitor, args, extent, isSingle }: Opening,
    maxBytes: number,
  ): void {
    const known = feed.watches.get(id);
    const [past, previousPast] = [extent?.past, extent?.previous?.past];
    if (known !== undefined && known.extent.past === past && known.extent.previous?.past === previousPast)
      return;
    this.#needsRound = true;
    if (known !== undefined) {
      known.extent = { ...known.extent, past, previous: { ...known.extent.previous!, past: previousPast } };
      known.isExtended = true;
      return;
    }
    feed.watches.set(id, {
      identity: new VisitorIdentity(decodeValue(visitor) as Visitor),
      allowed:
        allow === undefined
          ? null
          : this.#join({
              method: allow,
              args: encodeValue((!isSingle && method) || undefined),
              kind: "allow",
              maxBytes,
            }),
      view:
        method === ""
          ? null
          : this.#join({ method, args, kind: extent === undefined ? "single" : "list", maxBytes }),
      extent: { rows: 0, previous: { rows: 1 }, ...extent },
      isExtended: false,
    });
  }

  #join(terms: QueryTerms): QueryReader {
    const key = JSON.stringify(terms);
    if (!this.#queries.has(key))
      this.#queries.set(
        key,
        new Query(terms, new Instances(this.#object.host.definition), () => this.#queries.delete(key)),
      );
    return this.#queries.get(key)!.join();
  }

  #closeWatch(feed: Feed, id: number): void {
    const watch = feed.watches.get(id);
    if (watch === undefined) return;
    feed.watches.delete(id);
    this.#closed.push(watch);
  }

  #drop(id: string): void {
    const feed = this.#feeds.get(id);
    if (feed === undefined) return;
    this.#feeds.delete(id);
    for (const watch of feed.watches.keys()) this.#closeWatch(feed, watch);
    if (feed.task !== null) this.#object.queue.settle(feed.task, AGAIN);
  }

  /** Runs one round after the other, for as long as commits and openings come. */
  async #compute(): Promise<void> {
    this.#needsRound = true;
    if (this.#isComputing) return;
    this.#isComputing = true;
    while (this.#needsRound && !this.#isClosed) {
      this.#needsRound = false;
      if (await this.#round()) continue;
      this.#needsRound = true;
      await this.#object.host.caller.driver.sleep(RETRY_MS);
    }
    this.#isComputing = false;
  }

  /** Brings all watches to one state, and once that is committed, tells the gateways. Resolves to whether it could. */
  async #round(): Promise<boolean> {
    for (let held; (held = this.#activation.tables?.triggers.pending());) await held;
    const committed = this.#object.committed();
    const position = this.#loaded.calls;
    const watches = [...this.#feeds.values()].flatMap((feed) => [...feed.watches.values()]);
    this.#invalidate();
    const behind = watches.filter(isBehind);
    // Only if needed: while a snapshot is open, a call copies each part before it changes it.
    if (behind.length > 0) {
      const snapshot = new Snapshot(this.#object, this.#loaded, this.#ticker);
      await Promise.all(behind.map((watch) => update(watch, snapshot)));
      for (const query of this.#queries.values()) query.invalidateRenewed();
      await Promise.all(
        watches.filter((watch) => outcomeOf(watch) === null).map((watch) => read(watch, snapshot, "nothing")),
      );
      snapshot.close();
      if (snapshot.isIncomplete) return false;
    }
    if (!(await committed) || this.#isClosed) return false;
    this.#position = position;
    for (const watch of watches) watch.current = outcomeOf(watch)!;
    this.#isWaiting = watches.some(({ current }) => "waits" in current!);
    for (const feed of this.#feeds.values()) this.#answer(feed);
    return true;
  }

  #invalidate(): void {
    for (const { allowed, view } of this.#closed.splice(0))
      for (const reader of [allowed, view]) reader?.query.leave(reader);
    const { graph } = this.#loaded.state;
    const changes = graph === this.#graph ? (graph.changed ?? new Slots()) : null;
    (this.#graph = graph).changed = new Slots();
    for (const query of this.#queries.values()) query.invalidate(changes);
  }

  #answer(feed: Feed): void {
    const { task, mark: after } = feed;
    const position = this.#position;
    if (task === null || position < 0) return;
    const { unknownTable } = feed;
    if (unknownTable !== undefined) {
      feed.task = null;
      return this.#object.queue.settle(task, reshapedRows(task.request.method, unknownTable));
    }
    const isDue = feed.isDue || position !== feed.position;
    const changes = changesOf(feed.watches);
    // A first update without results would only cost the gateway a round trip.
    const isEarly = feed.updates === 0 && [...feed.watches.values()].some(({ current }) => !current);
    if (changes.length === 0 && (!isDue || isEarly)) return;
    const calls = this.#loaded.replies.lastCalls(feed.position, position, MAX_CALLERS);
    feed.updates++;
    const answer = answerOf({ after, mark: feed.mark, position, calls, changes });
    [feed.task, feed.position, feed.isDue, feed.last] = [null, position, false, { after, answer }];
    this.#object.queue.settle(task, answer);
  }

  #nextHeartbeat(): TimerHandle {
    return this.#object.host.caller.driver.clock.setTimer(HEARTBEAT_MS, () =>
      this.#object.guard(() => this.#heartbeat()),
    );
  }

  /**
   * Forgets the gateways that no longer ask, and tells the others that they miss nothing, which only the cluster
   * knows.
   */
  async #heartbeat(): Promise<void> {
    for (const [id, feed] of this.#feeds) {
      if (!feed.wasAsked && feed.task === null) this.#drop(id);
      feed.wasAsked = feed.task !== null;
    }
    const isCurrent = this.#feeds.size > 0 && (await this.#activation.confirm());
    if (this.#isClosed) return;
    if (!isCurrent) return this.close();
    this.#timer = this.#nextHeartbeat();
    for (const feed of this.#feeds.values()) feed.isDue = true;
    // By a round, so that a gateway notices views that do not end.
    this.#object.guard(() => this.#compute());
  }
}

/** Null if it has to be computed. A view does not run for a visitor whom `allow` refuses. */
function outcomeOf({ allowed, view }: Watch): Outcome | null {
  const verdict = allowed === null ? undefined : allowed.outcome;
  if (verdict === null || (verdict !== undefined && "error" in verdict)) return verdict;
  return verdict !== undefined && verdict.tree !== true ? REFUSED : view === null ? NOTHING : view.outcome;
}

const isBehind = (watch: Watch): boolean => outcomeOf(watch) === null || watch.isExtended;

async function update(watch: Watch, snapshot: Snapshot): Promise<void> {
  const { identity, allowed, view, isExtended } = watch;
  if (isExtended) view!.outcome = null;
  watch.isExtended = false;
  if (allowed?.outcome === null) await allowed.query.read(allowed, identity, snapshot);
  if (outcomeOf(watch) !== null) return;
  const isFirst = watch.current === undefined || watch.current === REFUSED;
  await read(watch, snapshot, isFirst ? "all" : isExtended ? "more" : "nothing");
}

async function read(watch: Watch, snapshot: Snapshot, unseen: Unseen): Promise<void> {
  const { identity, view, extent } = watch;
  await view!.query.read(view!, identity, snapshot, extent, unseen);
  const outcome = view!.outcome!;
  if ("tree" in outcome && outcome.end !== undefined) watch.extent = reached(watch.extent, outcome.end);
}

/** What the gateway lacks, which counts as sent from now on. */
function changesOf(watches: ReadonlyMap<number, Watch>): Change[] {
  const groups = new Map<Outcome, Map<Outcome | undefined, number[]>>();
  let bytes = 0;
  for (const [id, watch] of watches) {
    const { sent, current } = watch;
    if (current === undefined || current === sent || (sent === undefined && bytes > FULL_UPDATE_BYTES))
      continue;
    const bySent = getOrInsert(groups, current, () => new Map());
    if (sent === undefined && !bySent.has(sent) && "tree" in current) bytes += sizeOf(current.tree);
    pushAt(bySent, sent, id);
    watch.sent = current;
  }
  return [...groups].flatMap(([next, bySent]) =>
    [...bySent].flatMap(([old, ids]) => changeOf(old, next, ids)),
  );
}

function changeOf(old: Outcome | undefined, next: Outcome, ids: number[]): Change | [] {
  if ("error" in next) return { ids, ...next };
  const before = old !== undefined && "tree" in old ? old : undefined;
  const delta = diff(before?.tree, next.tree);
  const isSame = delta === undefined && JSON.stringify(before?.end) === JSON.stringify(next.end);
  return isSame ? [] : { ids, delta, end: next.end };
}

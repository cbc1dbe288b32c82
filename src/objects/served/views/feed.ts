/**
 * A gateway's side of named views: asks the owner for one update after another, for all watches of one method
 * (SPEC.md).
 */
import { type Answer, bytesOfText } from "../../../api/objects/messages.ts";
import { MAX_TIMEOUT_MS } from "../../../client/calls/caller.ts";
import { notify } from "../../../client/user-code.ts";
import { RecentMap } from "../../../core/algorithms/bounded-maps.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { TimerHandle } from "../../../core/world.ts";
import type { ViewResult, ViewWatch, WatchRequest } from "../../classes/access.ts";
import { signatureOfVersion } from "../../classes/releases/signature.ts";
import { applyDelta } from "../../protocol/delta.ts";
import { errorOf } from "../../state/errors.ts";
import { sharedRead } from "../../views/shared-read.ts";
import { isEqual, treeOf } from "../../views/tree.ts";
import { type Followed, MAX_SILENCE_MS, passes, RETRY_MS } from "../following/follower.ts";
import { MAX_CALLERS } from "../network/follow-wire.ts";
import { outcomeOf } from "../network/answers.ts";
import { DEFAULT_CALL_TIMEOUT_MS } from "../options.ts";
import { uniqueId } from "../unique-id.ts";
import {
  type Change,
  type Extent,
  type Opening,
  type Poll,
  reached,
  type ViewUpdate,
} from "../network/view-wire.ts";

/** What the watches of a feed have in common. */
type FeedTerms = Pick<WatchRequest, "method" | "allow" | "maxBytes">;

/** Without a `past` that the list has passed. */
const stillWanted = ({ rows, far, past, order, previous }: Extent): Extent => ({
  order,
  rows,
  far,
  past: past === far ? past : undefined,
  previous: previous && stillWanted(previous),
});

class Watch implements ViewWatch {
  state: ViewResult | null = null;
  isWaiting = false;
  position = 0;
  request: WatchRequest;
  id = 0;
  /** Only for a list. */
  extent: Extent | undefined;
  /** Whether `state` is what the owner has for `id`, and so holds at each of its updates. */
  isFed = false;
  readonly onChange: (hasNewResult: boolean) => void;
  readonly #feed: ViewFeed;

  constructor(feed: ViewFeed, request: WatchRequest, onChange: (hasNewResult: boolean) => void) {
    const { rows, previousRows } = (this.request = request);
    if (rows !== undefined) this.extent = { rows, previous: { rows: previousRows } };
    this.onChange = onChange;
    this.#feed = feed;
  }

  get isCurrent(): boolean {
    return this.#feed.isCurrent && this.state !== null;
  }

  get error(): Error | null {
    return this.#feed.error;
  }

  latestPosition(): Promise<number> {
    return this.#feed.latestPosition();
  }

  lastCallOf(origin: string): number {
    return this.isFed ? (this.#feed.lastCalls.get(origin) ?? 0) : 0;
  }

  setVisitor(visitor: string): void {
    if (visitor === this.request.visitor) return;
    this.request = { ...this.request, visitor };
    this.#feed.renew(this);
  }

  extend(isPrevious: boolean): void {
    const side = isPrevious ? this.extent?.previous : this.extent;
    if (typeof side?.far !== "string" || side.past === side.far) return;
    const extended = { ...side, past: side.far };
    this.extent = isPrevious ? { ...this.extent!, previous: extended } : extended;
    this.#feed.tell(this.id);
  }

  close(): void {
    this.#feed.remove(this);
  }
}

export class ViewFeed {
  isCurrent = false;
  error: Error | null = null;
  readonly lastCalls = new RecentMap<string, number>(MAX_CALLERS, MAX_TIMEOUT_MS);
  readonly latestPosition: () => Promise<number>;
  readonly #followed: Followed;
  readonly #terms: FeedTerms;
  readonly #onClosed: () => void;
  readonly #id: string;
  readonly #closing = new AbortController();
  readonly #watches = new Map<number, Watch>();
  /** The ids that were opened, changed or closed, until the owner confirms that. With the first request that tells. */
  readonly #unconfirmed = new Map<number, number>();
  #lastId = 0;
  #serial = 0;
  #mark = "";
  #isAskDue = false;
  #silence: TimerHandle | null = null;
  /** Watches that get an equal first value share this one. */
  #latestValue: unknown = null;

  constructor(followed: Followed, terms: FeedTerms, onClosed: () => void) {
    this.latestPosition = sharedRead(followed.storedPosition);
    this.#followed = followed;
    this.#terms = terms;
    this.#onClosed = onClosed;
    this.#id = uniqueId(followed.driver);
  }

  watch(request: WatchRequest, onChange: (hasNewResult: boolean) => void): ViewWatch {
    const watch = new Watch(this, request, onChange);
    this.renew(watch);
    return watch;
  }

  /** Makes it a new watch at the owner. */
  renew(watch: Watch): void {
    if (this.#watches.delete(watch.id)) this.tell(watch.id);
    watch.extent &&= stillWanted(watch.extent);
    [watch.id, watch.isFed] = [++this.#lastId, false];
    this.#watches.set(watch.id, watch);
    this.tell(watch.id);
  }

  remove({ id }: Watch): void {
    if (!this.#watches.delete(id)) return;
    if (this.#watches.size > 0) this.tell(id);
    else this.#close();
  }

  #close(): void {
    if (this.#closing.signal.aborted) return;
    this.#closing.abort();
    this.#silence?.cancel();
    this.#onClosed();
  }

  /** Has the next request tell the owner how this id stands. */
  tell(id: number): void {
    this.#unconfirmed.set(id, this.#serial + 1);
    this.#askSoon();
  }

  #askSoon(): void {
    if (!this.#isAskDue) this.#followed.driver.defer(() => this.#ask());
    this.#isAskDue = true;
  }

  /**
   * An earlier request may still be under way. Its answer counts too, or a stream of openings would starve the
   * updates.
   */
  #ask(): void {
    const { driver, requests, definition, name: object } = this.#followed;
    const { signal } = this.#closing;
    this.#isAskDue = false;
    if (signal.aborted) return;
    const { method, allow, maxBytes } = this.#terms;
    const [serial, ids] = [++this.#serial, [...this.#unconfirmed.keys()]];
    const poll: Poll = {
      feed: this.#id,
      serial,
      after: this.#mark,
      maxBytes,
      open: ids.flatMap((id) => this.#openingOf(id)),
      close: ids.filter((id) => !this.#watches.has(id)),
    };
    const signature = definition.signatures.get(method)?.text ?? signatureOfVersion(definition.version);
    const args = bytesOfText(JSON.stringify(poll));
    this.#silence ??= driver.clock.setTimer(MAX_SILENCE_MS, () => this.#onSilence());
    const fail = (error: unknown): void => this.#fail(error as Error);
    requests.send(
      {
        kind: "views",
        object,
        method,
        args,
        allow,
        signature,
        timeout: DEFAULT_CALL_TIMEOUT_MS,
        signal,
        madeBy: null,
      },
      (answer) => signal.aborted || notify(() => this.#onAnswer(serial, answer), fail),
    );
  }

  #openingOf(id: number): Opening | [] {
    const watch = this.#watches.get(id);
    if (watch === undefined) return [];
    const { visitor, args, isSingle } = watch.request;
    return { id, visitor, args, extent: watch.extent, isSingle };
  }

  #onAnswer(serial: number, answer: Answer | KvorumError): void {
    const { driver } = this.#followed;
    const isLatest = serial === this.#serial;
    if (answer instanceof KvorumError) {
      if (driver.closed || !passes(answer)) return this.#fail(answer);
      if (!isLatest) return;
      this.#onSilence();
      driver.clock.setTimer(RETRY_MS, () => serial === this.#serial && this.#askSoon());
      return;
    }
    const outcome = outcomeOf(answer);
    if (!outcome.ok) return this.#fail(errorOf(outcome.error));
    const update = JSON.parse(outcome.result) as ViewUpdate;
    if (update.after !== this.#mark) return isLatest ? this.#askSoon() : undefined;
    this.#mark = update.mark;
    if (update.mark === "") this.#beginAnew();
    else this.#apply(update, serial);
    this.#askSoon();
  }

  #beginAnew(): void {
    for (const watch of Array.from(this.#watches.values())) this.renew(watch);
  }

  #apply({ position, calls, changes }: ViewUpdate, serial: number): void {
    const wasCurrent = this.isCurrent;
    this.isCurrent = true;
    this.#silence?.cancel();
    this.#silence = null;
    for (const [id, first] of this.#unconfirmed) if (first <= serial) this.#unconfirmed.delete(id);
    this.lastCalls.expire(this.#followed.driver.clock.now());
    for (const [origin, sequence] of calls) this.lastCalls.set(origin, sequence);
    const changed = new Set(changes.flatMap((change) => this.#change(change)));
    for (const watch of this.#watches.values()) {
      if (watch.isFed) watch.position = position;
      watch.onChange(!wasCurrent || changed.has(watch));
    }
  }

  #change({ ids, delta, end, error, waits }: Change): Watch[] {
    const watches = ids.flatMap((id) => this.#watches.get(id) ?? []);
    if (watches.length === 0) return [];
    const { state: old, isFed } = watches[0]!;
    let value = isFed && "value" in old! ? old.value : undefined;
    if (delta !== undefined) {
      value = applyDelta(value, delta);
      if (!isFed && isEqual(treeOf(value), treeOf(this.#latestValue))) value = this.#latestValue;
      this.#latestValue = value;
    }
    const result = error === undefined ? { value, end } : { error };
    for (const watch of watches) {
      [watch.state, watch.isFed, watch.isWaiting] = waits ? [null, false, true] : [result, true, false];
      watch.extent &&= reached(watch.extent, end);
    }
    return watches;
  }

  #fail(error: Error): void {
    this.error = error;
    this.#close();
    this.#onSilence();
  }

  #onSilence(): void {
    this.isCurrent = false;
    for (const watch of this.#watches.values()) watch.onChange(true);
  }
}

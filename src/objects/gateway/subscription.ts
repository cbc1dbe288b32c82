/**
 * One page's opening of one object, or of one of its named views. It remembers what the page has, and sends the
 * difference to the newest.
 *
 * ```
 *   opening ── allowed, joined ──▶ open ── the class refuses ──▶ probing ── the class agrees ──▶ opening
 *   any ── the function allow refuses ──▶ refused ── allowed ──▶ probing
 * ```
 *
 * The class refuses by its method `allow`, or by a view that throws.
 */
import { InvalidValueError } from "../../client/errors.ts";
import { validate } from "../../client/schema/validate.ts";
import { isTransient } from "../../client/watch/waiting.ts";
import { type Backoff, pauseAfter } from "../../core/algorithms/backoff.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { NOT_ALLOWED } from "../classes/allow.ts";
import { encodeValue } from "../classes/encoding.ts";
import { recordOf } from "../state/errors.ts";
import { utf8Length } from "../state/values/storable.ts";
import type { Deltas } from "../views/diff.ts";
import type { Tree } from "../views/tree.ts";
import type { IncomingCalls } from "./calls.ts";
import type { Creation, Exposed } from "./exposed.ts";
import { hasCode, invalid, outdated, Refusal, shownFailure } from "./failures.ts";
import { ListEnds } from "./list-ends.ts";
import { describeObject, objectKey, viewKey } from "./object-name.ts";
import type { OpenObject, Viewer } from "./open-object.ts";
import { OpenView } from "./open-view.ts";
import { parseValue } from "./parse.ts";
import { Permit, STALLED_MS } from "./permit.ts";
import type { Member } from "./presence/contract.ts";
import type { Open } from "../protocol/messages.ts";
import type { Wire } from "../protocol/values.ts";
import type { Session } from "./session.ts";

/** How long a first view waits for the outcomes of repeated calls, whose predictions the page still shows. */
const MAX_FIRST_VIEW_WAIT_MS = 1_000;
/** After so long without a first view, the page and the server are told. The opening goes on. */
const MAX_QUIET_OPENING_MS = 8_000;
const READ_AGAIN_MS = 500;
/** The pauses after which `allow` is asked again for a visitor whom it has refused. */
const REFUSED_BACKOFF: Backoff = { base: 2_000, cap: 15_000 };

/** A page that is sent on again and again would otherwise never hear the results of its calls. */
const CALLS_GRACE_MS = 250;

interface SubscriptionOwner {
  readonly calls: IncomingCalls;
  markChanged(subscription: ViewSubscription): void;
  forget(subscription: ViewSubscription): void;
  onRefused(key: string): void;
  renewPermits(key: string): void;
}

/** All that a page is to get of an object, as the gateway had it at one time. */
interface Shown {
  readonly at: Millis;
  readonly view: Tree;
  readonly present: Tree | undefined;
  readonly end: OpenView["end"];
  readonly position: number;
  /** The last of the page's calls whose effect the view has. */
  readonly lastCall: number;
}

export class ViewSubscription implements Viewer {
  readonly request: Open;
  readonly key: string;
  readonly viewKey: string;
  readonly #session: Session;
  readonly #owner: SubscriptionOwner;
  readonly #exposed: Exposed;
  readonly #permit: Permit;
  /** What waits for the permit. Later changes do not replace it, or a slow `allow` would never cover any. */
  #held: Shown | undefined;
  #openedAt: Millis;
  /** Whether the object's owner computes all that it needs, so that the gateway has no copy of the state. */
  readonly #isAtOwner: boolean;
  /** The method of its view, if the owner computes that. */
  readonly #method: string | undefined;
  /** Null for a named view without presence. */
  #object: OpenObject | null = null;
  #source: OpenObject | OpenView | null = null;
  /** The arguments of a named view, once its schema has passed them. */
  #args: string | undefined;
  #member: Member | null = null;
  #unlist: (() => void) | null = null;
  #status: "opening" | "open" | "refused" | "probing" | "closed" = "opening";
  /** Since the last view. */
  #refusals = 0;
  #askAgainAt: Millis = Infinity;
  #probeAt: Millis = -Infinity;
  /** What the page has. */
  #view: Tree | undefined;
  #present: Tree | undefined;
  readonly #ends = new ListEnds();
  #position = -1;
  #isCurrent = true;
  /** The first view waits for this position, so that it is no older than what another gateway has shown. */
  #firstPosition = Infinity;
  #nextReadAt: Millis = -Infinity;
  /** Set while an opening waits for that position, at which the class decides whether the visitor may join. */
  #onCaughtUp: (() => void) | null = null;

  constructor(session: Session, owner: SubscriptionOwner, exposed: Exposed, request: Open) {
    this.request = request;
    this.key = objectKey(request);
    this.viewKey = viewKey(request);
    this.#method = request.view ?? exposed.ownersView;
    this.#isAtOwner =
      this.#method !== undefined || (exposed.allowMethod !== undefined && !exposed.isFollowed);
    this.#session = session;
    this.#owner = owner;
    this.#exposed = exposed;
    this.#permit = new Permit(session, exposed, request, {
      onChange: () => void (this.#held && this.onChange()),
      onRefused: (error) => this.#refuse("refused", "Opening", error),
    });
    this.#openedAt = session.core.clock.now();
  }

  get isOpen(): boolean {
    return this.#status === "open";
  }

  async open(): Promise<void> {
    if ((await this.#isAllowed()) && this.#status === "opening") await this.#join();
  }

  /** After the login or the rights may have changed. */
  async recheck(): Promise<void> {
    if (this.isOpen) this.#permit.renew();
    else if (!(await this.#isAllowed())) return;
    try {
      if (this.#status === "refused") {
        this.#enter();
        this.#status = "probing";
      }
      if (this.#member !== null && !this.#permit.isFull) this.#permit.pass(() => this.#updateMember());
      this.onChange();
    } catch (error) {
      this.#fail("Opening", error);
    }
  }

  /** One that is refused keeps its pause, so that refusals cannot cause each other without end. */
  renewPermit(): void {
    if (!this.#isWaiting()) this.#permit.renew();
  }

  #updateMember(): void {
    try {
      this.#member?.update(this.#session.identity.visitor);
    } catch (error) {
      this.#fail("Opening", error);
    }
  }

  /** A call of the object was answered. One that has succeeded may have given the visitor the right to see it. */
  onAnswer(hasSucceeded: boolean): void {
    if (hasSucceeded && this.#status === "refused") this.#session.link.guard(() => this.recheck());
    this.onChange();
  }

  /** Ends what flows to the page if it is not. */
  async #isAllowed(): Promise<boolean> {
    this.#askAgainAt = Infinity;
    try {
      await this.#permit.check();
      if (this.request.view !== undefined) this.#args ??= await this.#encodeArguments(this.request.view);
      return !this.#isClosed();
    } catch (error) {
      this.#refuse("refused", "Opening", error);
      return false;
    }
  }

  async #encodeArguments(name: string): Promise<string> {
    const { core } = this.#session;
    const { input } = this.request;
    const view =
      this.#exposed.views.get(name) ??
      (await this.#exposed.releases.refuseView(name, core.clusterClock.now()));
    const given = input === undefined ? undefined : parseValue(input, core.settings.limits.depth);
    try {
      return await this.#session.link.inTime("the schema", () => view.encodeArguments(given));
    } catch (error) {
      if (hasCode(error, "invalid-value") && this.#session.hasRelease)
        await this.#exposed.releases.checkViewSchema(name, core.clusterClock.now());
      throw error;
    }
  }

  /** `method`: as for `#watch`. */
  #enter(method = this.#method ?? ""): void {
    if (this.#source !== null) return;
    if (this.#exposed.hasPresence(this.request.view))
      this.#source = this.#object = this.#session.core.enter(this.#exposed, this.request, this);
    if (this.#isAtOwner) this.#watch(method);
  }

  /** Has the owner compute a view from now on, or only the class's `allow` if `method` is empty. */
  #watch(method: string): void {
    const { core, identity } = this.#session;
    const { access, views, allowMethod: allow } = this.#exposed;
    const { name, view, rows = 0, previousRows = 0 } = this.request;
    const request = {
      name,
      method,
      visitor: identity.encoded,
      args: method === view ? this.#args! : encodeValue(undefined),
      allow,
      isSingle: view === undefined || undefined,
      rows: method === view && views.get(method)?.isList ? Math.max(1, rows - previousRows) : undefined,
      previousRows: Math.max(1, previousRows),
      maxBytes: core.settings.limits.viewBytes,
    };
    if (this.#source instanceof OpenView) this.#source.follower.close();
    this.#source = new OpenView(access, request, this, this.#object !== null);
  }

  async #join(): Promise<void> {
    const session = this.#session;
    const isOver = (): boolean => this.#status !== "opening";
    let creation: Creation = null;
    try {
      if (!this.#exposed.hasPresence(this.request.view)) {
        this.#enter();
        this.#status = "open";
        return this.onChange();
      }
      if (this.#exposed.allowMethod !== undefined) {
        this.#enter("");
        await new Promise<void>((resolve) => {
          this.#onCaughtUp = resolve;
          this.onChange();
        });
        if (isOver() || !this.#checkClass()) return;
      }
      const { join, leave } = this.#exposed.presence ?? {};
      // The server's read is no visit, unless a join method has to admit it.
      const visits = !session.link.isLocal || join !== undefined;
      if (visits && (join ?? leave) !== undefined)
        creation = await session.checkCreation(this.#exposed, this.request.name);
      if (isOver()) return;
      this.#enter("");
      if (visits) {
        this.#member = this.#object!.room.join(session.key, session.identity.visitor);
        await this.#member.joined;
      }
      if (isOver()) return;
      // Only now, since the view may need what the join has stored.
      if (this.#method !== undefined) this.#watch(this.#method);
      this.#status = "open";
      this.onChange();
    } catch (error) {
      if (shownFailure(error) !== null) creation?.();
      if (isOver()) return;
      // The right was lost between this gateway's check and the join.
      if (recordOf(error).name === NOT_ALLOWED) this.#refuse("probing", "Opening", error);
      else this.#fail("Opening", error);
    }
  }

  /** Whether the class's `allow` lets the visitor have the object open. Ends what flows to the page if not. */
  #checkClass(): boolean {
    try {
      this.#source!.checkAllowed(this.#session.identity);
      return true;
    } catch (thrown) {
      this.#refuse("probing", this.request.view === undefined ? "Opening" : "The view of", thrown);
      return false;
    }
  }

  /** Passes on an announced state or a passing message. Rejects with a `Refusal`, or what a schema throws. */
  async share(option: "state" | "events", wire: Wire): Promise<void> {
    const { core } = this.#session;
    const { presenceBytes, depth } = core.settings.limits;
    const schema = this.#exposed.presenceSchema(this.request.view, option);
    const given = parseValue(wire, depth);
    const bytes = utf8Length(JSON.stringify(wire));
    if (bytes > presenceBytes)
      throw new Refusal("too-large", `The value exceeds limits.presenceBytes (${presenceBytes}).`);
    try {
      const value = await this.#session.link.inTime("a schema", () => validate(schema, given));
      const shared = this.#exposed.copy(value);
      if (this.#member === null || (this.isOpen && !this.#checkClass())) return;
      if (this.#permit.isFull || (option === "events" && this.#isPermitLate()))
        throw new Refusal("overloaded", "The server cannot check your rights at the moment.");
      this.#permit.pass(() => this.#member?.[option === "state" ? "announce" : "emit"](shared), bytes);
    } catch (error) {
      throw error instanceof InvalidValueError ? invalid(error) : error;
    }
  }

  /** Adds a page to a list, once that has its first view. */
  extend(isPrevious: boolean): void {
    this.#ends.wanted.add(isPrevious);
    this.onChange();
  }

  onChange(): void {
    this.#session.link.guard(() => {
      // Not only in `flush`, which a page could put off by not reading.
      if (this.isOpen) this.#checkClass();
      if (this.isOpen || this.#status === "probing" || this.#onCaughtUp !== null)
        this.#owner.markChanged(this);
    });
  }

  onEvent(from: string, data: string): void {
    const session = this.#session;
    if (!this.isOpen || from === session.key || session.link.isCongested || !this.#checkClass()) return;
    // The owner may yet refuse a named view.
    if (this.#method !== undefined && this.#view === undefined) return;
    if (this.#permit.isFull || this.#isPermitLate()) return;
    const event = `{"type":"event","id":${this.request.id},"from":${JSON.stringify(from)},"data":${data}}`;
    this.#permit.pass(() => session.link.send(event), event.length);
  }

  /** Whether a passing message would wait for so long that it is better dropped. */
  #isPermitLate(): boolean {
    return this.#permit.isStalled && !this.#permit.covers(this.#session.core.clock.now());
  }

  /**
   * Whether the page has a view with the effect of a call, or is refused in spite of it. If not, it gets the next
   * change without a pause.
   */
  shows(position: number): boolean {
    if (!(this.#exposed.isFollowed || this.#isAtOwner) || this.#position >= position) return true;
    if (this.#isWaiting() && !this.#followsEachChange()) return true;
    if (this.#waitsForIndex()) return true;
    this.#source?.waiting.add(this);
    return false;
  }

  /** A position whose view shows all that is stored by now. Null if there is no view yet, or it cannot be read. */
  async latestPosition(): Promise<number | null> {
    const hasState = this.#view !== undefined || this.#followsEachChange();
    if (!hasState || this.#source!.follower === null) return null;
    try {
      return await this.#source!.latestPosition();
    } catch (error) {
      if (!isTransient(error)) this.#fail("Following", error);
      return null;
    }
  }

  /** The page opens the object again, and shows it as offline until then. */
  restart(problem: string): void {
    this.#fail("Following", new KvorumError("unreachable", problem));
  }

  onTick(): void {
    const { core } = this.#session;
    if (core.clock.now() >= this.#askAgainAt) this.#session.link.guard(() => this.recheck());
    if (this.#view !== undefined || this.#held !== undefined) return;
    this.onChange();
    if (this.#waitsForIndex()) this.#openedAt = core.clock.now();
    if (this.#isWaiting()) return;
    if (!this.#isCurrent || core.clock.now() - this.#openedAt < MAX_QUIET_OPENING_MS) return;
    this.#setCurrent(false);
    const what = `Opening ${describeObject(this.request)}`;
    const isLoaded = !this.#exposed.definition.isReplicated && this.#object?.follower?.isCurrent === true;
    if (core.busyObjects.onLate(what, this.request, isLoaded)) return;
    const problem =
      `It is not loaded after ${MAX_QUIET_OPENING_MS} ms. ` +
      "A served class needs a program that calls serve(), and room in the heap.";
    core.report(what, new KvorumError("unreachable", problem));
  }

  flush(deltas: Deltas): void {
    if (!this.isOpen && this.#status !== "probing" && this.#onCaughtUp === null) return;
    const session = this.#session;
    const object = this.#source!;
    const { error = null, isCurrent = true, position = 0 } = object.follower ?? {};
    if (error !== null) return this.#fail("Following", error);
    if (this.#status === "probing") return this.#probe(object);
    if (this.#onCaughtUp !== null) {
      if (isCurrent && this.#hasCaughtUp(object, position)) this.#stopWaiting();
      return;
    }
    if (this.#view !== undefined && this.#waitsForIndex()) return this.#setCurrent(false);
    if (this.#view === undefined && (!isCurrent || this.#awaitsRepeatedCalls())) return;
    if (this.#view === undefined && object.follower !== null && !this.#hasCaughtUp(object, position)) return;
    if (this.#view !== undefined && this.#owner.calls.holdsView(this.viewKey, position)) return;
    try {
      const view = object.viewOf(session.identity, this.#view === undefined);
      if (view === undefined) return;
      const newest: Shown = {
        at: session.core.clock.now(),
        view,
        present: this.#exposed.presence === null ? undefined : this.#object?.present(),
        end: object instanceof OpenView ? object.end : undefined,
        position,
        lastCall: object.follower?.lastCallOf(session.origin) ?? 0,
      };
      const shown = this.#permitted(newest, deltas);
      if (shown === undefined)
        return this.#setCurrent(this.#isCurrent && isCurrent && !this.#permit.isStalled);
      if (this.#send("view", deltas, this.#view, shown.view)) this.#owner.calls.onView(this.viewKey);
      this.#owner.calls.endPredictions(this.viewKey, shown.lastCall);
      if (!session.link.isLocal)
        this.#unlist ??= session.core.listPage(
          this.#exposed,
          this.request.name,
          session.key,
          session.identity.visitor.id,
        );
      this.#view = shown.view;
      this.#position = shown.position;
      this.#refusals = 0;
      if (shown.present !== undefined) this.#send("present", deltas, this.#present, shown.present);
      this.#present = shown.present;
      if (object instanceof OpenView) this.#ends.flush(object, shown.end, this.request.id, session.link);
      if (newest.at - shown.at <= STALLED_MS) this.#setCurrent(isCurrent);
    } catch (thrown) {
      this.#refuse("probing", "The view of", thrown);
    }
  }

  /** What may be sent now: the newest, or else what was held before it. `allow` is asked only if there is news. */
  #permitted(newest: Shown, deltas: Deltas): Shown | undefined {
    const held = this.#held ?? newest;
    const isNews =
      deltas.between(this.#view, newest.view) !== undefined ||
      (newest.present !== undefined && deltas.between(this.#present, newest.present) !== undefined) ||
      this.#ends.isDue(newest.end);
    this.#held = undefined;
    if (!isNews || this.#permit.covers(newest.at)) return newest;
    const isCovered =
      this.#permit.covers(held.at) && !this.#owner.calls.holdsView(this.viewKey, held.position);
    this.#held = isCovered ? newest : held;
    return isCovered ? held : undefined;
  }

  /** `mayReturn`: the page has not asked for this. */
  close(mayReturn: boolean): void {
    if (this.#isClosed()) return;
    this.#status = "closed";
    this.#leave(mayReturn);
    this.#owner.forget(this);
  }

  #stopWaiting(): void {
    this.#onCaughtUp?.();
    this.#onCaughtUp = null;
  }

  #leave(mayReturn: boolean): void {
    this.#stopWaiting();
    this.#permit.clear();
    this.#held = undefined;
    this.#member?.leave(mayReturn);
    this.#unlist?.();
    this.#member = this.#unlist = null;
    if (this.#status === "probing") return;
    if (this.#source instanceof OpenView) this.#source.follower.close();
    if (this.#object !== null) this.#session.core.leave(this.request, this);
    this.#source = this.#object = null;
  }

  /** The visitor joins only once the view returns, so that the others do not see them come and go. */
  #probe(object: OpenObject | OpenView): void {
    if (this.#session.core.clock.now() < this.#probeAt) return;
    try {
      if (object.viewOf(this.#session.identity) === undefined) return;
    } catch (thrown) {
      return this.#refuse("probing", "The view of", thrown);
    }
    this.#status = "opening";
    this.#position = -1;
    this.#openedAt = this.#session.core.clock.now();
    // `allow` may have changed its answer while the view refused.
    this.#session.inOrder(this.key, () => this.open());
  }

  /** `allow` or the view has thrown. If that was meant for the visitor, it waits until they have the right. */
  #refuse(status: "refused" | "probing", what: string, thrown: unknown): void {
    if (this.#isClosed()) return;
    const session = this.#session;
    const error = shownFailure(thrown);
    const isNews = !this.#isWaiting();
    if (isNews && error === null) this.#fail(what, thrown);
    else {
      if (isNews)
        session.link.send({ type: "closed", id: this.request.id, error: error!, retry: false, waits: true });
      else if (error === null && status === "refused") session.core.reportAllow(this.#exposed, thrown);
      else if (error === null)
        session.core.reportRequest(`${what} ${describeObject(this.request)}`, this.request.keyspace, thrown);
      if (status === "refused") this.#askAgainAt = this.#afterPause();
      // A view that refuses because of the join would make the visitor come and go without end.
      else if (isNews && this.#view === undefined && this.#member !== null)
        this.#probeAt = this.#afterPause();
      this.#status = status;
      this.#view = this.#present = this.#ends.told = undefined;
      this.#position = status === "probing" ? this.#source!.follower!.position : -1;
      [this.#firstPosition, this.#nextReadAt, this.#isCurrent] = [Infinity, -Infinity, true];
      this.#leave(false);
    }
    if (!isNews || error === null) return;
    if (status === "probing") this.#owner.onRefused(this.key);
    else this.#owner.renewPermits(this.key);
  }

  #afterPause(): Millis {
    const { clock, driver } = this.#session.core;
    return clock.now() + pauseAfter(++this.#refusals, REFUSED_BACKOFF, driver.random.next());
  }

  #waitsForIndex(): boolean {
    return this.#source instanceof OpenView && this.#source.follower.isWaiting;
  }

  #isWaiting(): boolean {
    return this.#status === "refused" || this.#status === "probing";
  }

  /** Whether it is refused, and asks the class again after each change. */
  #followsEachChange(): boolean {
    const isLoaded = this.#status === "probing" && this.#source!.follower?.state !== null;
    return isLoaded && this.#session.core.clock.now() >= this.#probeAt;
  }

  #setCurrent(current: boolean): void {
    if (current !== this.#isCurrent)
      this.#session.link.send({ type: "current", id: this.request.id, current });
    this.#isCurrent = current;
  }

  #isClosed(): boolean {
    return this.#status === "closed";
  }

  #hasCaughtUp(object: OpenObject | OpenView, position: number): boolean {
    if (position >= this.#firstPosition) return true;
    // More than once, since a read can fail, and the positions of a deleted object can begin anew.
    if (this.#session.core.clock.now() >= this.#nextReadAt) void this.#readFirstPosition(object);
    return false;
  }

  async #readFirstPosition(object: OpenObject | OpenView): Promise<void> {
    this.#nextReadAt = Infinity;
    try {
      this.#firstPosition = Math.min(this.#firstPosition, await object.latestPosition());
      this.onChange();
    } catch (error) {
      if (!isTransient(error)) this.#fail("Opening", error);
    }
    this.#nextReadAt = this.#session.core.clock.now() + READ_AGAIN_MS;
  }

  #awaitsRepeatedCalls(): boolean {
    const { clock } = this.#session.core;
    return clock.now() - this.#openedAt < MAX_FIRST_VIEW_WAIT_MS && this.#owner.calls.isRepeating(this.key);
  }

  /** Returns whether they differ. */
  #send(type: "view" | "present", deltas: Deltas, old: Tree | undefined, next: Tree): boolean {
    const delta = deltas.between(old, next);
    if (delta !== undefined)
      this.#session.link.send(`{"type":"${type}","id":${this.request.id},"delta":${delta}}`);
    return delta !== undefined;
  }

  #fail(what: string, thrown: unknown): void {
    if (this.#isClosed()) return;
    if (hasCode(thrown, "outdated") && !(thrown instanceof Refusal))
      return this.#session.link.guard(() => this.#closeOutdated(what, thrown));
    const error = this.#session.failureOf(
      `${what} ${describeObject(this.request)}`,
      this.request.keyspace,
      thrown,
    );
    const retry = shownFailure(thrown) === null;
    this.#session.link.send({ type: "closed", id: this.request.id, error, retry });
    this.close(retry);
  }

  /** The page keeps its connection, and so its other objects, unless another gateway may give it this view. */
  async #closeOutdated(what: string, thrown: unknown): Promise<void> {
    const session = this.#session;
    // At once, since results no longer wait for this view.
    session.closeOutdated(this.request.id, false);
    this.close(true);
    session.core.reportRequest(`${what} ${describeObject(this.request)}`, this.request.keyspace, thrown);
    const isOwnersRefusal = this.#args !== undefined || this.#method !== this.request.view;
    const stays =
      (await session.core.failsEverywhere(this.#exposed, this.request.name, thrown)) ||
      (isOwnersRefusal &&
        session.hasRelease &&
        !(await this.#exposed.releases.runsOtherVersion(session.core.clusterClock.now())));
    const { clock, searches } = session.core;
    const sendsOn = !stays && !session.link.isLocal && searches.sendsOn(session.key, clock.now());
    if (sendsOn && this.#owner.calls.size > 0)
      await new Promise<void>((resolve) => void clock.setTimer(CALLS_GRACE_MS, resolve));
    if (sendsOn) session.link.end(outdated().failure, true);
  }
}

/** Hands the messages of a page that is logged in to its calls and its subscriptions, and keeps those in step. */
import { unreachable } from "../../core/assert.ts";
import type { Deltas } from "../views/diff.ts";
import type { VisitorIdentity } from "../views/identity.ts";
import { IncomingCalls } from "./calls.ts";
import { hasCode, Refusal } from "./failures.ts";
import { checkInput } from "./named-views.ts";
import { viewKey } from "./object-name.ts";
import type { Open, PageMessage } from "../protocol/messages.ts";
import type { Wire } from "../protocol/values.ts";
import type { Session } from "./session.ts";
import { ViewSubscription } from "./subscription.ts";

const limitOf = ({ view }: Open): "openObjects" | "openViews" =>
  view === undefined ? "openObjects" : "openViews";

export class PageDispatcher {
  readonly session: Session;
  readonly calls: IncomingCalls;
  readonly #byId = new Map<number, ViewSubscription>();
  readonly #byView = new Map<string, ViewSubscription>();
  readonly #byObject = new Map<string, readonly ViewSubscription[]>();
  readonly #changed = new Set<ViewSubscription>();
  readonly #counts = { openObjects: 0, openViews: 0 };

  constructor(session: Session) {
    this.session = session;
    this.calls = new IncomingCalls(session, this);
  }

  get isIdle(): boolean {
    return this.calls.size === 0 && this.#byId.size === 0;
  }

  /** `isThrottled`: its frame exceeds the visitor's bytes. */
  handle(message: Exclude<PageMessage, { type: "hello" | "token" | "pong" }>, isThrottled: boolean): void {
    switch (message.type) {
      case "call":
        return this.calls.add(message, isThrottled);
      case "more":
        return this.calls.more(message.sequence, message.count);
      case "cancel":
        return this.calls.cancel(message.sequence);
      case "extend":
        return this.#byId.get(message.id)?.extend(message.previous === true);
      case "open":
      case "watch":
        return this.#open(message, isThrottled);
      case "close":
        return this.#byId.get(message.id)?.close(false);
      case "announce":
        return this.#share(message.id, "state", message.state, isThrottled);
      case "emit":
        return this.#share(message.id, "events", message.data, isThrottled);
      default:
        unreachable(message);
    }
  }

  onRenewed(identity: VisitorIdentity): void {
    this.session.identity = identity;
    this.#recheck();
  }

  onTick(): void {
    for (const subscription of this.#byId.values()) subscription.onTick();
    this.calls.onTick();
    if (this.#changed.size > 0 || this.calls.size > 0) this.session.link.wake();
  }

  /** Views go first, so that a result is in the frame that shows its effect. */
  flush(deltas: Deltas): void {
    if (this.session.link.isCongested) return;
    for (const subscription of this.#changed) {
      this.#changed.delete(subscription);
      subscription.flush(deltas);
      if (this.#changed.size > 0 && this.session.link.isCongested) break;
    }
    this.calls.flush();
  }

  close(mayReturn: boolean): void {
    for (const subscription of this.#byId.values()) subscription.close(mayReturn);
    this.calls.cancelStreams(mayReturn);
    this.session.link.quotas.release(this.session.core.clock.now(), this.session.identity.visitor.id);
  }

  subscriptionOf(view: string): ViewSubscription | undefined {
    return this.#byView.get(view);
  }

  subscriptionsOf(key: string): readonly ViewSubscription[] {
    return this.#byObject.get(key) ?? [];
  }

  markChanged(subscription: ViewSubscription): void {
    this.#changed.add(subscription);
    this.session.link.wake();
  }

  forget(subscription: ViewSubscription): void {
    const { request, key } = subscription;
    const others = this.subscriptionsOf(key).filter((each) => each !== subscription);
    this.#byId.delete(request.id);
    this.#byView.delete(subscription.viewKey);
    if (others.length === 0) this.#byObject.delete(key);
    else this.#byObject.set(key, others);
    this.#changed.delete(subscription);
    this.#counts[limitOf(request)]--;
    this.session.link.wake();
  }

  /** The visitor was refused something of this object, and so may have lost the right to the rest of it. */
  onRefused(key: string): void {
    this.#recheck(key);
  }

  /** The function `allow` has refused a view of this object. The quiet ones would not ask by themselves. */
  renewPermits(key: string): void {
    for (const subscription of this.subscriptionsOf(key)) subscription.renewPermit();
    this.calls.recheckStreams(key);
  }

  /** Asks again for all that keeps flowing to the page, from one object or from all. */
  #recheck(key?: string): void {
    const subscriptions = key === undefined ? this.#byId.values() : this.subscriptionsOf(key);
    for (const subscription of subscriptions) this.session.link.guard(() => subscription.recheck());
    this.calls.recheckStreams(key);
  }

  #open(request: Open, isThrottled: boolean): void {
    const { core } = this.session;
    const limit = limitOf(request);
    if (this.#byId.has(request.id) || this.#byView.has(viewKey(request)))
      throw new Refusal("bad-request", "This object or this id is already open.");
    let retry = true;
    try {
      this.session.checkRate("opens", isThrottled);
      if (this.#counts[limit] >= core.settings.limits[limit])
        throw new Refusal(
          "throttled",
          `This page has reached limits.${limit} (${core.settings.limits[limit]}).`,
        );
      retry = false;
      if (core.lacks(request.keyspace)) return this.session.link.guard(() => this.#refuseKeyspace(request));
      const exposed = this.session.core.exposed(request.keyspace);
      exposed.checkName(request.name);
      checkInput(request.input);
      // Without whatever else the page has put into the message.
      const { type, id, keyspace, name, view, input, rows, previousRows } = request;
      const subscription = new ViewSubscription(this.session, this, exposed, {
        type,
        id,
        keyspace,
        name,
        view,
        input,
        rows,
        previousRows,
      });
      this.session.checkQueue(subscription.key);
      this.#counts[limit]++;
      this.#byId.set(id, subscription);
      this.#byView.set(subscription.viewKey, subscription);
      this.#byObject.set(subscription.key, [...this.subscriptionsOf(subscription.key), subscription]);
      this.session.inOrder(subscription.key, () => subscription.open());
    } catch (thrown) {
      if (!(thrown instanceof Refusal)) throw thrown;
      this.session.link.send({ type: "closed", id: request.id, error: thrown.failure, retry });
    }
  }

  async #refuseKeyspace({ id, keyspace }: Open): Promise<void> {
    const { session } = this;
    const error: unknown = await session.core.refuseKeyspace(keyspace).catch((thrown: unknown) => thrown);
    if (hasCode(error, "incompatible")) session.closeOutdated(id, true);
    else if (error instanceof Refusal)
      session.link.send({ type: "closed", id, error: error.failure, retry: false });
    else throw error;
  }

  #share(id: number, option: "state" | "events", wire: Wire, isThrottled: boolean): void {
    const subscription = this.#byId.get(id);
    // The page may not have heard yet that the gateway has closed it.
    if (subscription === undefined) return;
    const drop = (thrown: unknown): void =>
      this.session.link.send({
        type: "dropped",
        id,
        error: this.session.failureOf(`The schema presence.${option}`, subscription.request.keyspace, thrown),
      });
    try {
      this.session.checkRate("presence", isThrottled);
      // Once the object is open, presence has a queue of its own, so that it neither waits for calls nor crowds them
      // out.
      const queue = subscription.isOpen ? `presence ${subscription.key}` : subscription.key;
      this.session.checkQueue(queue);
      this.session.inOrder(queue, () => subscription.share(option, wire).catch(drop));
    } catch (thrown) {
      drop(thrown);
    }
  }
}

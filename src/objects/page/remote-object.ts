/**
 * What a page knows of one object, or of one of its named views, for as long as it has subscribers or unanswered
 * calls.
 */
import { notify } from "../../client/user-code.ts";
import type { LiveStatus } from "../../client/watch/status.ts";
import { applyDelta } from "../protocol/delta.ts";
import {
  type GatewayMessage,
  type ListState,
  type Open,
  type Present,
  SEARCH_MS,
} from "../protocol/messages.ts";
import { fromWire, type Wire } from "../protocol/values.ts";
import type { GatewayLink } from "./connection.ts";
import { definite, isOutdated, PageError } from "./errors.ts";
import { type Address, BURST_MS, type Frames, keyOf } from "./frames.ts";
import { reconciled, splitOriginal, withOriginals } from "./originals.ts";
import { keepIdentity } from "./identity.ts";
import { loginChanged, type Owner } from "./logins.ts";
import type { Timer } from "./options.ts";
import { Predictions } from "./predictions.ts";
import type { Runtime } from "./runtime.ts";
import { Store } from "./store.ts";
import { NOT_OPEN, type ObjectSnapshot } from "./types.ts";

export class RemoteObject {
  declare readonly address: Address;
  declare readonly store: Store<ObjectSnapshot>;
  readonly eventListeners = new Set<(data: unknown, from: Present | undefined) => void>();
  /** The sequence numbers of the object's unsettled calls, in order. All its views have the same set. */
  declare readonly calls: Set<number>;
  declare readonly predictions: Predictions;
  /** The subscriptions, including those that have just ended. It is open while there are any. */
  holders = 0;
  /** Under which it is open on this connection; 0 if it is not. */
  id = 0;
  list: ListState | undefined;
  /** A page has one state at an object, so its views hold that or none. */
  announced: readonly [state: Wire, owner: Owner, by: RemoteObject] | undefined;
  readonly #runtime: Runtime;
  readonly #connection: GatewayLink;
  #view: unknown;
  #present = NOT_OPEN.present;
  #status: LiveStatus = "connecting";
  #error: PageError | null = null;
  /** Whether a view has arrived under `id`. */
  #hasView = false;
  #isCurrent = true;
  #isAnnounceDue = true;
  #announcedAt = 0;
  #failures = 0;
  /** The ends of the list at which it waits for rows. True: the previous one. */
  readonly #wanted = new Set<boolean>();
  #retry: Timer | undefined;
  /** Runs from the first refusal as `outdated` until a view arrives, across connections. */
  #search: Timer | undefined;

  constructor(address: Address, runtime: Runtime, connection: GatewayLink, calls = new Set<number>()) {
    this.address = address;
    this.calls = calls;
    this.store = new Store<ObjectSnapshot>(NOT_OPEN, runtime.onError);
    this.predictions = new Predictions(runtime.onError);
    this.#runtime = runtime;
    this.#connection = connection;
  }

  announce(state: Wire): void {
    this.announced = [state, this.#runtime.logins.owner(this.#connection.status), this];
    this.#isAnnounceDue = true;
    this.#connection.flushSoon();
  }

  /** Takes over the state of a view that closes. Whether this one has presence shows only once it is open. */
  inherit({ announced }: RemoteObject): void {
    if (this.holders && (!this.#hasView || this.#present.length)) this.announced ??= announced;
  }

  emit(data: Wire): boolean {
    const { frames } = this.#connection;
    this.#connection.flushSoon();
    return (
      this.#hasView &&
      frames!.hasRoom("presence") &&
      frames!.add({ type: "emit", id: this.id, data }, "presence")
    );
  }

  extend(previous: boolean): void {
    if (!this.store.value[previous ? "hasPrevious" : "hasMore"] || this.#wanted.has(previous)) return;
    this.#wanted.add(previous);
    this.#connection.send({ type: "extend", id: this.id, previous });
  }

  /** `kept`: the length of a list that the page shows from its storage. */
  write(frames: Frames, nextId: () => number, kept?: Pick<Open, "rows" | "previousRows">): void {
    if (
      this.holders > 0 &&
      !this.id &&
      !this.#retry &&
      this.#status !== "closed" &&
      frames.hasRoom("requests")
    ) {
      this.id = nextId();
      const { id, address } = this;
      // A list that is opened again keeps its length.
      const rows = this.list && (this.predictions.base as unknown[] | undefined)?.length;
      const open = { id, ...address, waits: true, rows, previousRows: this.list?.previousRows, ...kept };
      if (!frames.add({ type: address.view ? "watch" : "open", ...open }, "requests")) {
        this.reset("closed", definite("too-large", "The object's name is too long."));
        this.publish();
      } else for (const previous of this.#wanted) frames.add({ type: "extend", id, previous });
    }
    if (!this.#hasView || !this.#isAnnounceDue || !this.announced) return;
    const [state, owner, by] = this.announced;
    if (by !== this && !this.#present.length) return;
    // An announcement gives way to passing messages, and to those of other objects that have waited longer.
    const { clock, logins, onError } = this.#runtime;
    const now = clock.now();
    if (!frames.hasRoom("presence", Math.min(BURST_MS, BURST_MS / 4 + Math.abs(now - this.#announcedAt))))
      return;
    this.#announcedAt = now;
    this.#isAnnounceDue = false;
    if (!logins.claim(owner)) {
      this.announced = undefined;
      onError(loginChanged());
    } else if (!frames.add({ type: "announce", id: this.id, state }, "presence"))
      onError(definite("too-large", "The announced state is too large."));
  }

  onMessage(message: Extract<GatewayMessage, { id: number }>): void {
    const { onError, retryLater, onRelease, clock } = this.#runtime;
    const { type } = message;
    if (this.#isAnnounceDue && this.announced) this.#connection.flushSoon();
    if (type === "view") {
      this.#view = withOriginals(applyDelta(this.#view, message.delta, splitOriginal));
      if (!this.#hasView) onRelease(keyOf(this.address));
      this.#search = void this.#search?.cancel();
      this.#hasView = true;
      this.#failures = 0;
    } else if (type === "present") {
      const present = applyDelta(this.#present, message.delta, splitOriginal) as Present[];
      this.#present = reconciled(keepIdentity(present, this.#present), "undo");
    } else if (type === "current") this.#isCurrent = message.current;
    else if (type === "list") {
      this.list = message;
      this.#wanted.clear();
    } else if (type === "dropped") onError(new PageError(message.error));
    else if (type === "event") {
      const from = this.#present.find(({ key }) => key === message.from);
      const listeners = this.eventListeners;
      for (const listener of Array.from(listeners))
        notify(() => listeners.has(listener) && listener(fromWire(message.data), from), onError);
    } else if (type === "closed") {
      const { error, retry } = message;
      this.reset(retry ? "offline" : "closed", new PageError(error));
      if (isOutdated(error))
        this.#search ??= clock.setTimer(SEARCH_MS, () => {
          if (this.holders && this.#connection.status !== "closed") onRelease(keyOf(this.address), error);
        });
      else this.#search = void this.#search?.cancel();
      if (message.waits) this.id = message.id;
      if (retry)
        this.#retry = retryLater(++this.#failures, () => {
          this.#retry = undefined;
          this.#connection.flushSoon();
        });
    }
  }

  /** It is no longer open at a gateway. Only an object that is `offline` keeps its view. */
  reset(status: LiveStatus, error: PageError | null = null): void {
    this.#status = status;
    this.#error = error;
    this.id = 0;
    this.#hasView = false;
    this.#isCurrent = this.#isAnnounceDue = true;
    this.#retry?.cancel();
    this.#retry = this.#view = undefined;
    if (status === "offline") return;
    this.#present = NOT_OPEN.present;
    this.list = undefined;
    this.predictions.confirm(undefined);
  }

  /** Tells the subscribers, if anything has changed. */
  publish(kept?: { show(object: RemoteObject, snapshot: ObjectSnapshot): ObjectSnapshot }): void {
    const { predictions } = this;
    const connection = this.#connection;
    if (this.#hasView) predictions.confirm(this.#view);
    const isConfirmed = this.#hasView && Object.is(predictions.base, this.#view);
    const view = predictions.view();
    if (isConfirmed) this.#view = predictions.base;
    const own = this.#isCurrent ? (isConfirmed ? "live" : this.#status) : "offline";
    const snapshot: ObjectSnapshot = {
      view,
      status: connection.error ? connection.status : own,
      error: connection.error ?? (isConfirmed ? null : this.#error),
      present: this.#present,
      self: connection.welcome?.key,
      pending: this.calls.size,
      hasMore: this.list?.hasMore,
      hasPrevious: this.list?.hasPrevious,
      isFull: this.list?.isFull,
    };
    this.store.set(kept?.show(this, snapshot) ?? snapshot);
  }
}

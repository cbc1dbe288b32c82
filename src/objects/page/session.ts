/** Joins a page's connection, calls and objects, and keeps the connection for as long as they need it. */
import type { GatewayMessage } from "../protocol/messages.ts";
import { OutgoingCalls, type Keeper, type MadeCall } from "./calls.ts";
import { GatewayLink, type ConnectionListener } from "./connection.ts";
import { definite, type PageError } from "./errors.ts";
import { type Address, type Frames, keyOf } from "./frames.ts";
import type { Logins } from "./logins.ts";
import type { Timer } from "./options.ts";
import type { Predict } from "./predictions.ts";
import { RemoteObject } from "./remote-object.ts";
import { onWindow, type Runtime } from "./runtime.ts";
import { Store } from "./store.ts";
import { Tabs } from "./tabs.ts";
import { NOT_CONNECTED, type PageSnapshot } from "./types.ts";

/** Strict mode and navigation unmount a component and mount it again at once. */
const LINGER_MS = 1000;
const IDLE_MS = 10_000;

export type StartKeeper = (
  session: PageSession,
  runtime: Runtime,
  connection: GatewayLink,
) => Keeper | undefined;

export class PageSession implements ConnectionListener {
  declare readonly store: Store<PageSnapshot>;
  readonly logins: Logins;
  readonly keeper: Keeper | undefined;
  readonly #runtime: Runtime;
  readonly #connection: GatewayLink;
  readonly #calls: OutgoingCalls;
  readonly #tabs: Tabs;
  readonly #objects = new Map<string, RemoteObject>();
  /** Whose views it holds. */
  #visitor: string | undefined;
  #lastId = 0;
  #closed: PageError | undefined;
  #idle: Timer | undefined;
  #allowUnload: (() => void) | undefined;

  constructor(runtime: Runtime) {
    this.store = new Store(NOT_CONNECTED, runtime.onError);
    this.#runtime = runtime;
    this.logins = runtime.logins;
    this.#connection = new GatewayLink(runtime, this);
    this.#tabs = new Tabs(runtime, () => this.#logInAnew());
    this.keeper = (runtime.persist?.["~start"] as StartKeeper | undefined)?.(this, runtime, this.#connection);
    this.#calls = new OutgoingCalls(runtime, this.#connection, this.keeper, () => this.onChange());
  }

  /** Creates nothing, since a render may be discarded, or run on a server. */
  find(address: Address): RemoteObject | undefined {
    return this.#objects.get(keyOf(address));
  }

  /** All that the page has of this object. */
  viewsOf({ keyspace, name }: Address): RemoteObject[] {
    return [...this.#objects.values()].filter(
      ({ address }) => address.name === name && address.keyspace === keyspace,
    );
  }

  call(
    address: Address,
    made: MadeCall,
    predict?: Predict,
    owner = this.logins.owner(this.#connection.status),
  ): Promise<unknown> & AsyncIterator<unknown> {
    // The option `visitor` names another than the connection has.
    if (this.#connection.frames && !this.logins.claim(owner)) this.#logInAnew();
    const { promise } = this.#calls.add(this.#obtain(address), made, owner, predict);
    this.#connect();
    return promise;
  }

  /** Adds a listener to one of the object's sets, and keeps it open until the returned function is called. */
  hold<L>(address: Address, setOf: (object: RemoteObject) => Set<L>, listener: L): () => void {
    const object = this.#obtain(address);
    const listeners = setOf(object);
    listeners.add(listener);
    object.holders++;
    // After a refusal, components that mount because of it must not ask again and again.
    if (this.#connection.status === "closed") this.onChange();
    else this.#connect();
    const release = (): void => {
      if (--object.holders > 0) return;
      if (object.id) this.#connection.send({ type: "close", id: object.id });
      // The page may stay present through another view.
      for (const other of this.viewsOf(address)) other.inherit(object);
      object.reset("connecting");
      this.onChange();
    };
    return () => {
      if (listeners.delete(listener)) this.#runtime.clock.setTimer(LINGER_MS, release);
    };
  }

  subscribe(listener: (snapshot: PageSnapshot) => void): () => void {
    const { listeners } = this.store;
    listeners.add(listener);
    if (this.#connection.status !== "closed") this.#connect();
    return () => {
      listeners.delete(listener);
      this.onChange();
    };
  }

  reconnect(): void {
    if (this.#closed) return;
    this.#tabs.onReconnect();
    this.#logInAnew();
  }

  #logInAnew(): void {
    this.logins.onLost(true);
    void this.keeper?.views?.clear();
    this.#connection.stop(null);
    if (this.#isNeeded()) this.#connect();
  }

  /** The others then see this page leave at once, and do not wait for its return. */
  onLeave(): void {
    for (const { id } of this.#objects.values()) if (id) this.#connection.send({ type: "close", id });
    this.#connection.frames?.flush();
  }

  close(): void {
    this.onLeave();
    this.#connection.stop((this.#closed ??= definite("aborted", "The page's client is closed.")));
  }

  #obtain(address: Address): RemoteObject {
    const object =
      this.find(address) ??
      new RemoteObject(address, this.#runtime, this.#connection, this.viewsOf(address)[0]?.calls);
    this.#objects.set(keyOf(address), object);
    return object;
  }

  #isNeeded(): boolean {
    return this.#objects.size + this.store.listeners.size > 0;
  }

  #connect(): void {
    if (this.#closed) this.#calls.failAll(this.#closed);
    else this.#connection.start();
    this.#connection.flushSoon();
    this.onChange();
  }

  callsUnderWay(): number {
    return this.#calls.underWay;
  }

  onWritable(frames: Frames): void {
    if (this.keeper?.isLoading) return;
    // Objects first, so that a call waits for the join of its page, and its result for the view.
    this.#objects.forEach((object) =>
      object.write(frames, () => ++this.#lastId, this.keeper?.views?.lengthOf(object)),
    );
    this.#calls.write(frames);
  }

  onMessage(message: GatewayMessage): void {
    if ("sequence" in message) this.#calls.onMessage(message);
    else if ("id" in message) {
      for (const object of this.#objects.values()) if (object.id === message.id) object.onMessage(message);
    } else if (message.type === "welcome") {
      this.logins.onWelcome(message);
      this.keeper?.views?.onWelcome(message.visitor);
      this.#calls.onWelcome();
      if (this.#visitor !== message.visitor) this.#objects.forEach((object) => object.reset("connecting"));
      this.#visitor = message.visitor;
    }
    this.keeper?.onMessage(message);
  }

  onLost(): void {
    const { status, error } = this.#connection;
    const isClosed = status === "closed";
    this.logins.onLost(isClosed);
    if (isClosed && !this.#closed) void this.keeper?.views?.clear();
    if (isClosed) this.#calls.failAll(error!);
    if (status !== "offline") this.#visitor = undefined;
    this.#calls.onLost();
    this.#objects.forEach((object) =>
      object.reset(!this.#visitor || object.store.value.view === undefined ? "connecting" : "offline"),
    );
  }

  onChange(): void {
    for (const [key, object] of this.#objects) {
      if (object.holders + object.calls.size === 0) this.#objects.delete(key);
      else object.publish(this.keeper?.views);
    }
    const { status, error } = this.#connection;
    const pending = this.#calls.size;
    this.keeper?.onChange();

    if (this.#isNeeded() || status === "closed") this.#idle = void this.#idle?.cancel();
    else this.#idle ??= this.#runtime.clock.setTimer(IDLE_MS, () => this.#connection.stop(null));

    if (pending > 0 && (this.#runtime.confirmUnload ?? true))
      this.#allowUnload ??= onWindow("beforeunload", (event) => {
        const isSent = this.#connection.sendAll() && this.#calls.underWay === this.#calls.size;
        if (!isSent && !this.keeper?.hasAll) event.preventDefault();
      });
    else this.#allowUnload = void this.#allowUnload?.();

    this.store.set({ status, error, pending, visitor: this.#visitor });

    // Last, and from what holds now: a listener may have changed the connection, and this may do so too.
    const visitor = this.#visitor && (this.logins.proof() === "" ? "" : this.#visitor);
    const isRefused = this.#connection.status === "closed" && !this.#closed;
    this.#tabs.update(isRefused ? "" : visitor, !this.#closed && (this.#isNeeded() || !!this.#visitor));
  }
}

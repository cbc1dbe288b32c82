/** `connectPage`. A page has only the types of keyspaces and methods, so proxies supply their names. */
import type { AppType } from "../protocol/app.ts";
import { toWire } from "../protocol/values.ts";
import { runtimeOf } from "./defaults.ts";
import type { Address } from "./frames.ts";
import { copyOfOriginal } from "./originals.ts";
import type { PageOptions } from "./options.ts";
import type { Predict } from "./predictions.ts";
import type { RemoteObject } from "./remote-object.ts";
import { PageSession } from "./session.ts";
import { onNews } from "./store.ts";
import {
  type ListActions,
  NOT_OPEN,
  type ObjectSnapshot,
  type Page,
  type PageObject,
  type PageSnapshot,
  type PlaceholderSupport,
} from "./types.ts";

/** What `await`, JSON and React look for in any object. */
const PROBED = ["then", "toJSON", "$$typeof"];

/** `known`, with any other member made at its first use. */
function onDemand<T>(make: (name: string) => T, known: object = {}): Record<string, T> {
  const made = new Map<string, T>();
  return new Proxy(known as Record<string, T>, {
    get: (target, name) =>
      typeof name === "symbol" || name in target || PROBED.includes(name)
        ? target[name as string]
        : (made.get(name) ?? made.set(name, make(name)).get(name)),
  });
}

/** Adds a getter for each field of the snapshot. */
function withFields<T extends { snapshot(): object }>(source: T): T & ReturnType<T["snapshot"]> {
  for (const field in source.snapshot())
    Object.defineProperty(source, field, {
      enumerable: true,
      get: () => (source.snapshot() as Record<string, unknown>)[field],
    });
  return source as T & ReturnType<T["snapshot"]>;
}

function reference(session: PageSession, address: Address): PageObject {
  const callsWith = (predict?: Predict): object => {
    const calls: object = onDemand(
      (method) =>
        function (this: unknown, ...args: unknown[]) {
          return session.call(address, { method, args, callback: this !== calls }, predict);
        },
    );
    return calls;
  };
  const find = (): RemoteObject | undefined => session.find(address);
  const snapshot = (): ObjectSnapshot => find()?.store.value ?? NOT_OPEN;
  const watch: PageObject["subscribe"] = (listener) =>
    session.hold(address, ({ store }) => store.listeners, listener);
  const subscribe: PageObject["subscribe"] = (listener) => watch(onNews(listener, snapshot, "pending"));

  return withFields<Omit<PageObject, keyof ObjectSnapshot> & ListActions & PlaceholderSupport>({
    "~predict": (view) => find()?.predictions.applyTo(view) ?? view,
    "~login": () => session.logins.current(),
    "~watch": (listener) => watch(() => listener()),
    snapshot,
    subscribe,
    call: callsWith(),
    optimistic: callsWith,
    announce(state) {
      const wire = toWire(state);
      // A child's effect runs before its parent has subscribed.
      if (!find()?.holders) subscribe(() => undefined)();
      for (const view of session.viewsOf(address)) view.announced = undefined;
      find()!.announce(wire);
    },
    loadMore: () => find()?.extend(false),
    loadPrevious: () => find()?.extend(true),
    emit: (data) => find()?.emit(toWire(data)) ?? false,
    onEvent: (listener) =>
      session.hold<typeof listener>(
        address,
        (object) => object.eventListeners,
        (data, from) => listener(data, from),
      ),
    read() {
      let stop: () => void;
      return new Promise((resolve, reject) => {
        const check = ({ status, view, error }: ObjectSnapshot): void => {
          if (status === "live") resolve(copyOfOriginal(view));
          // A view that has failed is tried again, but may fail for good.
          else if (status === "closed" || error?.code === "internal" || error?.code === "too-large")
            reject(error);
        };
        stop = subscribe(check);
        check(snapshot());
      }).finally(() => stop());
    },
  });
}

/**
 * Returns the client of the gateway at `url`, whose type is `App`. It connects at the first call or
 * subscription, so a module that is also loaded on a server can create it.
 */
export function connectPage<App extends AppType>(url = "/kvorum", options: PageOptions = {}): Page<App> {
  const session = new PageSession(runtimeOf(url, options));
  const keyspaces = onDemand((keyspace) => ({
    // As a callback of `map`, it gets an index.
    get: (name: string, view?: unknown, args?: unknown) =>
      reference(session, { keyspace, name, ...(typeof view === "string" && { view, input: toWire(args) }) }),
  }));
  const page = withFields({
    keyspaces,
    snapshot: () => session.store.value,
    subscribe: (listener: (snapshot: PageSnapshot) => void) =>
      session.subscribe(onNews(listener, () => session.store.value)),
    reconnect: () => session.reconnect(),
    clearKeptCalls: async () => session.keeper?.clear(),
    close: () => session.close(),
  });
  return onDemand((name) => keyspaces[name], page) as unknown as Page<App>;
}

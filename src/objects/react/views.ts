/** Hooks on a page's client. On a server and during hydration they render as `connecting`. */
import { useEffect, useMemo, useRef, useSyncExternalStore } from "react";
import type { ObjectShape } from "../protocol/app.ts";
import { toWire } from "../protocol/values.ts";
import {
  type EventListener,
  type NamedView,
  type Needing,
  NOT_CONNECTED,
  NOT_OPEN,
  type ObjectActions,
  type ObjectSnapshot,
  type PageConnection,
  type PageKeyspace,
  type PageObject,
  type PageSnapshot,
  type PlaceholderSupport,
  type ViewActions,
  type ViewNames,
  type ViewSnapshot,
} from "../page/types.ts";

export type UsedView<S extends ObjectShape> = ObjectSnapshot<S> & ObjectActions<S>;
export type UsedNamedView<S extends ObjectShape, V extends ViewNames<S>> = ViewSnapshot<S, V> &
  ViewActions<S, V>;

export interface ViewOptions<View = unknown> {
  /**
   * Shown on the server, during hydration and until the first view or refusal, such as what `app.as(visitor)` has
   * read.
   */
  readonly initial?: View | undefined;
}

/** The options with `args`, which are compared by value. */
export type WithArgs<Args, Options = unknown> = Needing<
  Args,
  Options & (undefined extends Args ? { readonly args?: Args } : { readonly args: Args })
>;

export type NamedViewOptions<S extends ObjectShape, V extends ViewNames<S>> = WithArgs<
  NamedView<S, V>["args"],
  ViewOptions<NamedView<S, V>["view"]>
>;

type AnyOptions = ViewOptions & { readonly args?: unknown };
export type ViewParameters = [view?: string | AnyOptions, options?: AnyOptions];

/** A keyspace whose views are not known. */
type AnyKeyspace = { get(name: string, view?: unknown, args?: unknown): PageObject & PlaceholderSupport };

export const subscribeToNothing = () => (): void => undefined;
const ON_SERVER = { ...NOT_OPEN };
const notOpen = (): ObjectSnapshot => ON_SERVER;

/** The latest view that has replaced an `initial` one. It takes its place for as long as the login stays. */
interface Seen {
  readonly keyspace: object;
  readonly key: string;
  readonly login: string;
  readonly view: unknown;
}

/** By `initial`, which a router's cache passes again when the visitor comes back. */
const SEEN = new WeakMap<object, Seen>();

/**
 * Opens an object or one of its named views, and renders again when its snapshot changes. All components share one
 * subscription. The functions keep their identity for as long as the name and the arguments stay. Without a name, it
 * opens nothing and stays `connecting`.
 */
export function useView<S extends ObjectShape, V extends ViewNames<S>>(
  keyspace: PageKeyspace<S>,
  name: string | null | undefined,
  view: V,
  ...options: NamedViewOptions<S, V>
): UsedNamedView<S, V>;
export function useView<S extends ObjectShape>(
  keyspace: PageKeyspace<S>,
  name: string | null | undefined,
  options?: ViewOptions<NoInfer<S["view"]>>,
): UsedView<S>;
export function useView(
  keyspace: object,
  name: string | null | undefined,
  ...[view, options]: ViewParameters
): unknown {
  const { args, initial } = (typeof view === "string" ? options : view) ?? {};
  const key = JSON.stringify([name, typeof view === "string" && view, toWire(args)]);
  const opened = useMemo(() => {
    const object = (keyspace as AnyKeyspace).get(name ?? "", view, args);
    const seen = SEEN.get(initial as object);
    const fits = seen?.keyspace === keyspace && seen.key === key && seen.login === object["~login"]();
    return { object, seen: fits && seen.view !== undefined ? seen : undefined };
  }, [keyspace, key]);
  const { object } = opened;
  const snapshot = useSyncExternalStore(
    typeof name === "string" ? object["~watch"] : subscribeToNothing,
    object.snapshot,
    notOpen,
  );
  const login = object["~login"]();
  const isAnswered =
    snapshot.view !== undefined || snapshot.status === "live" || snapshot.status === "closed";
  const { seen } = opened;
  const placeholder =
    !seen || snapshot === ON_SERVER ? initial : seen.login === login ? seen.view : undefined;
  if (isAnswered) {
    // A view with predictions is not remembered, since their calls may fail.
    const isPredicted = snapshot.pending > 0 && snapshot.view !== undefined;
    opened.seen = { keyspace, key, login, view: isPredicted ? placeholder : snapshot.view };
    if (initial instanceof Object) SEEN.set(initial, opened.seen);
  }
  const shown = isAnswered || initial === undefined ? undefined : placeholder;
  return useMemo(() => {
    const used = { ...object, ...snapshot };
    if (shown !== undefined) used.view = snapshot.pending > 0 ? object["~predict"](shown) : shown;
    return used;
  }, [object, snapshot, shown]);
}

/** Opens one named view of many objects, as for unread counts. Returns their snapshots in the order of the names. */
export function useViews<S extends ObjectShape, V extends ViewNames<S>>(
  keyspace: PageKeyspace<S>,
  names: readonly string[] | null | undefined,
  view: V,
  ...options: WithArgs<NamedView<S, V>["args"]>
): readonly (ViewSnapshot<S, V> & { readonly name: string })[];
export function useViews(
  keyspace: object,
  names: readonly string[] | null | undefined,
  view: string,
  { args }: AnyOptions = {},
): unknown {
  const store = useMemo(() => {
    const all = [...(names ?? [])];
    const objects = all.map((name) => (keyspace as AnyKeyspace).get(name, view, args));
    const unopened = all.map((name) => ({ ...NOT_OPEN, name }));
    let [snapshots, shown] = [objects.map(() => NOT_OPEN), unopened];
    return {
      subscribe(listener: () => void) {
        const stops = objects.map((object) => object["~watch"](listener));
        return () => stops.forEach((stop) => stop());
      },
      snapshot() {
        const next = objects.map((object) => object.snapshot());
        if (next.some((each, at) => each !== snapshots[at]))
          shown = next.map((each, at) => (each === snapshots[at] ? shown[at]! : { ...each, name: all[at]! }));
        snapshots = next;
        return shown;
      },
      unopened: () => unopened,
    };
  }, [keyspace, view, JSON.stringify(toWire([names, args]))]);
  return useSyncExternalStore(store.subscribe, store.snapshot, store.unopened);
}

/** Calls the latest `listener` with each passing message that another page emits at the object. */
export function useEvents<S extends ObjectShape>(
  keyspace: PageKeyspace<S>,
  name: string,
  listener: EventListener<S>,
): void {
  const latest = useRef(listener);
  useEffect(() => {
    latest.current = listener;
  });
  useEffect(() => keyspace.get(name).onEvent((data, from) => latest.current(data, from)), [keyspace, name]);
}

/** The state of the page's connection, as for a banner. */
export function useConnection(page: PageConnection): PageSnapshot {
  return useSyncExternalStore(page.subscribe, page.snapshot, () => NOT_CONNECTED);
}

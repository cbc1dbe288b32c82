/** The public types of a page's client, which follow from the type of the gateway. */
import type { LiveStatus } from "../../client/watch/status.ts";
import type { AppType, ObjectShape, Received, ShapesOf, ViewShape } from "../protocol/app.ts";
import type { Present } from "../protocol/messages.ts";
import type { PageError } from "./errors.ts";

/** The items of an async generator method. Leaving the loop, or `return()`, cancels the method. */
export interface ReplyStream<Item> extends AsyncIterableIterator<Item> {
  return(): Promise<IteratorResult<Item>>;
}

/** The exposed methods. They reject with a `PageError`. */
export type PageCalls<Methods> = {
  readonly [Name in keyof Methods]: Methods[Name] extends (...args: infer Args) => infer Result
    ? (...args: Args) => ReplyOf<Result, Methods>
    : never;
};

type ReplyOf<Result, Root> = 0 extends 1 & Result
  ? Promise<Result>
  : [Result] extends [never]
    ? Promise<never>
    : [Result] extends [AsyncIterable<infer Item>]
      ? ReplyStream<Received<Item, Root>>
      : Promise<Received<Awaited<Result>, Root>>;

export interface ObjectSnapshot<S extends ObjectShape = ObjectShape> {
  /**
   * Undefined until the first one has arrived, and once the object is `closed`. It is kept while `offline`.
   * Its unchanged parts keep their identity. A change that you make to it, such as sorting, lasts until the next view.
   */
  readonly view: S["view"] | undefined;
  /** `offline` also while the gateway does not hear the object. `closed`: the gateway has refused. */
  readonly status: LiveStatus;
  /** Why it is offline or closed, if that is known. */
  readonly error: PageError | null;
  /** The pages that have the object open, this one included, if the gateway declares `presence`. */
  readonly present: readonly Present<S["visitor"], S["state"]>[];
  /** The `key` of this page among those present. */
  readonly self: string | undefined;
  /** The number of this page's unanswered calls of the object. */
  readonly pending: number;
  /** For a paged view: whether `loadMore` has further rows to read. */
  readonly hasMore?: boolean | undefined;
  /** The same for `loadPrevious`, if the view reads `around` a bound. */
  readonly hasPrevious?: boolean | undefined;
  /** The list has reached a limit at an end, and loading there is refused. To go on, open it `around` that row. */
  readonly isFull?: boolean | undefined;
}

export const NOT_OPEN: ObjectSnapshot = {
  view: undefined,
  status: "connecting",
  error: null,
  present: Object.freeze([]),
  self: undefined,
  pending: 0,
  hasMore: undefined,
  hasPrevious: undefined,
  isFull: undefined,
};

/** `from` is undefined if the sender is not, or not yet, among those present. */
export type EventListener<S extends ObjectShape> = (
  data: S["event"],
  from: Present<S["visitor"], S["state"]> | undefined,
) => void;

export interface ObjectActions<S extends ObjectShape = ObjectShape> {
  /** A call takes effect once, after this page's earlier calls of the object. Offline, it waits. */
  readonly call: PageCalls<S["methods"]>;
  /**
   * Like `call`, but the view shows what `predict` returns until the call has settled. `predict` runs again
   * on each view that arrives meanwhile, and must leave its argument as it is.
   */
  readonly optimistic: (predict: (view: S["view"]) => S["view"]) => PageCalls<S["methods"]>;
  /** Sets this page's `state` among those present, while the object is open. Only the latest is sent. */
  readonly announce: (state: S["state"]) => void;
  /** Sends a passing message to the others. Returns false if it was dropped: offline, or past a limit. */
  readonly emit: (data: S["event"]) => boolean;
  /** Opens the object, and hears the others' passing messages. Returns the function that ends it. */
  readonly onEvent: (listener: EventListener<S>) => () => void;
}

/** A reference to an object. It costs nothing, and all references with one name show the same. */
export interface PageObject<S extends ObjectShape = ObjectShape> extends ObjectSnapshot<S>, ObjectActions<S> {
  /** Opens the object, and calls `listener` after each change but those of `pending`. Returns the function that ends it. */
  readonly subscribe: (listener: (snapshot: ObjectSnapshot<S>) => void) => () => void;
  /** Returns the same object until something changes. */
  readonly snapshot: () => ObjectSnapshot<S>;
  /** Resolves to a copy of the view as soon as it is live. Rejects if the gateway refuses, or the view throws. */
  readonly read: () => Promise<S["view"]>;
}

/** What the hooks need of a reference to show another view until its own has arrived. */
export interface PlaceholderSupport {
  readonly "~predict": (view: unknown) => unknown;
  /** Changes whenever the login may have. */
  readonly "~login": () => string;
  /** As `subscribe`, but also for a change of `pending`. */
  readonly "~watch": (listener: () => void) => () => void;
}

export interface ListActions {
  /** Adds the next page to the view, if it `hasMore`. Calling it again before that has come adds no further one. */
  readonly loadMore: () => void;
  /**
   * The same at the other end, if it `hasPrevious`: later rows for a view that reads `last`, and earlier ones for
   * `first`.
   */
  readonly loadPrevious: () => void;
}

export type ViewNames<S extends ObjectShape> = keyof NonNullable<S["views"]> & string;

export type NamedView<S extends ObjectShape, V extends ViewNames<S>> = NonNullable<S["views"]>[V] & ViewShape;

/** The shape of an object that shows this view. */
type Showing<S extends ObjectShape, V extends ViewNames<S>> = Omit<S, "view" | "views"> & {
  readonly view: NamedView<S, V>["view"];
};

/** Nobody is `present` unless the gateway lists the view in `presence.views`. */
export type ViewSnapshot<S extends ObjectShape, V extends ViewNames<S>> = ObjectSnapshot<Showing<S, V>>;

export type ViewActions<S extends ObjectShape, V extends ViewNames<S>> = ObjectActions<Showing<S, V>> &
  (NamedView<S, V>["isList"] extends true ? ListActions : unknown);

/** A reference to a named view of an object. All references with equal arguments show the same. */
export type PageView<S extends ObjectShape, V extends ViewNames<S>> = ViewSnapshot<S, V> &
  ViewActions<S, V> &
  Pick<PageObject<Showing<S, V>>, "read"> & {
    readonly subscribe: (listener: (snapshot: ViewSnapshot<S, V>) => void) => () => void;
    readonly snapshot: () => ViewSnapshot<S, V>;
  };

/** The rest of a list of parameters, which may be left out unless the view needs arguments. */
export type Needing<Args, Given = Args> = undefined extends Args ? [given?: Given] : [given: Given];

export interface PageKeyspace<S extends ObjectShape = ObjectShape> {
  get<V extends ViewNames<S>>(
    name: string,
    view: V,
    ...args: Needing<NamedView<S, V>["args"]>
  ): PageView<S, V>;
  get(name: string): PageObject<S>;
}

/**
 * The type of the views of a keyspace, as in `ViewOf<typeof app.tables>` or `ViewOf<typeof app.channels, "history">`.
 */
export type ViewOf<Keyspace, V = undefined> =
  Keyspace extends PageKeyspace<infer S>
    ? V extends ViewNames<S>
      ? NamedView<S, V>["view"]
      : S["view"]
    : never;

export interface PageSnapshot {
  /** The status of the connection. `connecting` also while nothing needs one. `closed`: refused, or after `close`. */
  readonly status: LiveStatus;
  readonly error: PageError | null;
  /** The `id` of who is logged in. */
  readonly visitor: string | undefined;
  /** The number of unanswered calls. */
  readonly pending: number;
}

export const NOT_CONNECTED: PageSnapshot = {
  status: "connecting",
  error: null,
  visitor: undefined,
  pending: 0,
};

export interface PageConnection extends PageSnapshot {
  /** Connects, and calls `listener` after each change. Returns the function that ends it. */
  readonly subscribe: (listener: (snapshot: PageSnapshot) => void) => () => void;
  readonly snapshot: () => PageSnapshot;
  /** Logs in anew. Call it after a login or a logout: the views are dropped at once. */
  readonly reconnect: () => void;
  /** For good. Unanswered calls fail. */
  readonly close: () => void;
}

type Keyspaces<Shapes> = {
  readonly [Name in keyof Shapes]: Shapes[Name] extends ObjectShape ? PageKeyspace<Shapes[Name]> : never;
};

export type Page<App extends AppType> = PageConnection &
  Omit<Keyspaces<ShapesOf<App>>, keyof PageConnection | "keyspaces"> & {
    /** For a logout: deletes all that `keepCalls` has stored for this gateway. Calls not yet sent never run. */
    readonly clearKeptCalls: () => Promise<void>;
    /** All keyspaces, also those whose names the page uses itself, such as `status`. */
    readonly keyspaces: Keyspaces<ShapesOf<App>>;
  };

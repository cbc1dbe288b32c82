/** What a gateway and an owner exchange about named views, as JSON (../views/SPEC.md). */
import { textOf } from "../../../api/objects/messages.ts";
import { decodeValue, encodeValue } from "../../classes/encoding.ts";
import type { Delta } from "../../protocol/delta.ts";
import type { ErrorRecord } from "../../state/errors.ts";
import type { Update } from "./follow-wire.ts";

/** How much of a list a page has. */
export interface Extent {
  /** It wants at least so many rows. */
  readonly rows: number;
  /** The position up to which it has had rows, which it keeps. Null: the end of the table. */
  readonly far?: string | null | undefined;
  /** It wants a row beyond this position. */
  readonly past?: string | undefined;
  /** The order that its positions belong to. */
  readonly order?: string | undefined;
  /** The same for the other side of a list that grows both ways. */
  readonly previous?: Extent | undefined;
}

export interface Opening {
  readonly id: number;
  /** From `encodeValue`, as is `args`. */
  readonly visitor: string;
  readonly args: string;
  /** Only for a list. */
  readonly extent?: Extent | undefined;
  /** As in `WatchRequest`. */
  readonly isSingle?: true | undefined;
}

/** A gateway's request for the next update of the views that it has of one method of one object. */
export interface Poll {
  readonly feed: string;
  /** Rises with each request. A request repeats the changes of earlier ones, until an update has answered them. */
  readonly serial: number;
  /** The `mark` of the last update that the gateway has applied, or empty. */
  readonly after: string;
  readonly maxBytes: number;
  /** An id that is open gets the new `past`. */
  readonly open: readonly Opening[];
  readonly close: readonly number[];
}

export interface ListEnd {
  readonly far: Extent["far"];
  readonly order?: Extent["order"];
  readonly hasMore: boolean;
  /** Names the limit that keeps it from growing. */
  readonly limit: string | undefined;
  /** The other end of a list that grows both ways, and the number of rows on that side. */
  readonly previous?: ListEnd & { readonly rows: number };
}

/** The extent of a reader who has got a list with this end. */
export const reached = (extent: Extent, end: ListEnd | undefined): Extent => ({
  rows: extent.rows,
  far: end?.far === undefined ? extent.far : end.far,
  past: extent.past,
  order: end?.order ?? extent.order,
  previous: extent.previous && (end && !end.previous ? { rows: 1 } : reached(extent.previous, end?.previous)),
});

/** One change for all watches with the same old and new value. Without `delta` and `error`, the value stays. */
export interface Change {
  readonly ids: number[];
  readonly delta?: Delta | undefined;
  readonly end?: ListEnd | undefined;
  /** Null: the class's `allow` refuses. */
  readonly error?: ErrorRecord | null;
  /** The view has no result until an index is built. */
  readonly waits?: true;
}

export interface ViewUpdate {
  /** The mark of the update that it continues. Null for a request that a later one has replaced. */
  readonly after: string | null;
  /** Empty if the owner does not know the feed, which then begins anew. */
  readonly mark: string;
  readonly position: number;
  readonly calls: Update["calls"];
  readonly changes: readonly Change[];
}

export const pollOf = (args: Uint8Array): Poll => JSON.parse(textOf(args)) as Poll;

/** The arguments of a call that has the inputs of all views that a poll opens, for comparing signatures. */
export function inputsOf(args: Uint8Array): string {
  const { open } = pollOf(args);
  const given = open.map((each) => decodeValue(each.args)).filter((value) => value !== undefined);
  const page = open[0]?.extent === undefined ? [] : [true];
  return encodeValue([undefined, ...page, ...(given.length > 0 ? [given] : [])]);
}

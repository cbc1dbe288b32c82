/** How gateways are asked for the visitors of an object (src/objects/gateway/presence/SPEC.md). */
import { keyspaceChannel } from "../keyspace-channels.ts";

/** A sorted set of the visits that are owed a leave, scored by their gateways. */
export const VISITS_KEY = "visits";
/** A member of `VISITS_KEY`, as JSON. `stamp` is that of the join. */
export type VisitRecord = readonly [id: string, object: string, caller: string, stamp: number];
/** A stream of the revoked logins. */
export const REVOCATIONS_KEY = "gateway/revoked";

/** All gateways of the keyspace listen here. Messages are JSON. */
export const gatewaysChannel = (keyspace: string): string => keyspaceChannel(keyspace, "gateways");

/** Where one gateway, or whoever has asked them, listens. */
export const inboxChannel = (keyspace: string, address: string): string =>
  `${gatewaysChannel(keyspace)}:${address}`;

export const MAX_LISTED_VISITORS = 200;

/** Published in `gatewaysChannel`. Every gateway answers in the inbox of `from`, a random address. */
export interface VisitorsQuestion {
  readonly type: "visitors?";
  readonly from: string;
  readonly object: string;
}

export interface VisitorsAnswer {
  readonly type: "visitors";
  /** The gateway's address. */
  readonly from: string;
  /** The number of the pages that have the object open there. */
  readonly count: number;
  /** The first of them: the visitor's id, the page's key, and milliseconds since 1970. */
  readonly visitors: readonly { readonly id: string; readonly key: string; readonly since: number }[];
}

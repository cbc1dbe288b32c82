/**
 * Caller-side helpers for directory commands: they build arguments from options and decode replies. Only the
 * commands validate.
 */
import type { Reply } from "../../../core/reply.ts";
import type { CommandName } from "../../../api/command-ids.ts";
import { bytesOf, type Optional, whole, withOptions, type Word } from "../queue/calls.ts";
import type { Renewal } from "./arguments.ts";
import type { DirectorySettings } from "./limits.ts";
import type { Registration } from "./records.ts";
import {
  type Changes,
  type DirectoryInfo,
  fromReply,
  type Lease,
  type Orders,
  type Placement,
  type PlacementPage,
  type Placements,
  type Released,
  type ServerInfo,
} from "./replies.ts";
import type { Release } from "./ownership.ts";

export interface DirectoryCall<R> {
  readonly name: Extract<CommandName, `directory.${string}`>;
  /** `repeatable`: a write of which a second copy does no harm, however late it comes. */
  readonly kind: "read" | "repeatable" | "once";
  /** The arguments after the key. */
  readonly rest: readonly Uint8Array[];
  readonly decode: (reply: Reply) => R;
}

export type Joining = { readonly url: string } & Optional<Registration & { lost: number; load: number }>;

const call = <R>(
  name: DirectoryCall<R>["name"],
  kind: DirectoryCall<R>["kind"],
  words: readonly Word[],
  options: Parameters<typeof withOptions>[1] = {},
): DirectoryCall<R> => ({
  name,
  kind,
  rest: withOptions([...words], options).map(bytesOf),
  decode: (reply) => fromReply(reply) as R,
});

export const directoryCalls = {
  join: ({ url, name, zone, weight, load, ttl, handover, shares, instance, lost }: Joining) =>
    call<Lease>("directory.join", instance === undefined ? "once" : "repeatable", [url], {
      name,
      zone: zone || undefined,
      weight,
      load,
      ttl: whole(ttl),
      handover: whole(handover),
      shares,
      instance,
      lost,
    }),
  renew: ({ lease, seen, load, drain, hot }: Renewal) =>
    call<Lease>(
      "directory.renew",
      "repeatable",
      [lease, ...(hot ? ["hot", hot.length, ...hot.flat()] : [])],
      { seen, load, drain },
    ),
  orders: (lease: number, cursor: number, wait?: number) =>
    call<Orders>("directory.orders", "read", [lease, cursor], { block: whole(wait) || undefined }),
  release: (lease: number, releases: readonly Release[]) =>
    call<Released>("directory.release", "repeatable", [
      lease,
      ...releases.flatMap(({ token, ...how }) => withOptions([token], how)),
    ]),
  leave: (lease: number) => call<boolean>("directory.leave", "repeatable", [lease]),
  lookup: (keys: readonly string[]) => call<Placements>("directory.lookup", "repeatable", keys),
  owners: (keys: readonly string[]) => call<Placements>("directory.owners", "read", keys),
  changes: (cursor: number, wait?: number) =>
    call<Changes>("directory.changes", "read", [cursor], { block: whole(wait) || undefined }),
  report: (
    server: string,
    reporter: string,
    { zone, reached }: Optional<{ zone: string; reached: boolean }>,
  ) =>
    call<ServerInfo | null>("directory.report", "once", [server, reporter], {
      zone: zone || undefined,
      reached,
    }),
  move: (key: string, to?: string) =>
    call<Placement>("directory.move", "once", to === undefined ? [key] : [key, to]),
  share: (key: string, owners: number) => call<Placement>("directory.share", "once", [key, owners]),
  drain: (server: string) => call<ServerInfo>("directory.drain", "once", [server]),
  resume: (server: string) => call<ServerInfo>("directory.resume", "once", [server]),
  rebalance: (budget?: number) => call<number>("directory.rebalance", "once", [], { budget }),
  configure: (settings: Optional<DirectorySettings>) =>
    call<DirectorySettings>("directory.configure", "once", [], settings),
  info: () => call<DirectoryInfo>("directory.info", "read", []),
  keys: ({ server, after, count }: Optional<{ server: string; after: string; count: number }>) =>
    call<PlacementPage>("directory.keys", "read", [], { server, after, count }),
};

/**
 * Caller-side helpers for directory commands: they build arguments from options and decode replies. Only the
 * commands validate.
 */
import type { Millis } from "../../../core/machine.ts";
import type { Reply } from "../../../core/reply.ts";
import type { CommandName } from "../../../api/command-ids.ts";
import { bytesOf, type Optional, whole, withOptions, type Word } from "../call.ts";
import type { DirectorySettings } from "./limits.ts";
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

export interface DirectoryCall<R> {
  readonly name: Extract<CommandName, `directory.${string}`>;
  /** `repeatable`: a write of which a second copy does no harm, however late it comes. */
  readonly kind: "read" | "repeatable" | "once";
  /** The arguments after the key. */
  readonly rest: readonly Uint8Array[];
  readonly decode: (reply: Reply) => R;
}

export interface Registration {
  readonly name: string;
  readonly url: string;
  readonly zone: string;
  readonly weight: number;
  readonly ttl: Millis;
  readonly handover: Millis;
  /** It takes shared keys. */
  readonly shares: boolean;
  /** Tells a repeated join from that of another process. */
  readonly instance: string;
}

export type HotKey = readonly [token: number, fraction: number];

export interface Renewal {
  readonly lease: number;
  readonly seen?: number | undefined;
  readonly load?: number | undefined;
  readonly drain?: boolean | undefined;
  readonly hot?: readonly HotKey[] | undefined;
}

export interface Release {
  readonly token: number;
  readonly state?: Uint8Array | undefined;
  /** The key gets no next owner until it is looked up again. */
  readonly forget?: boolean;
  /** The server could not take the key up. */
  readonly failed?: boolean;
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

/** The calls of directories. */
import type { Millis } from "../../../core/replication/machine.ts";
import type { CommandName } from "../../command-ids.ts";
import { type Call, call, type Optional, whole, withOptions, type Word } from "../call.ts";
import type { DirectorySettings } from "./limits.ts";
import {
  type Acquired,
  type Changes,
  type DirectoryInfo,
  fromReply,
  type Implicit,
  type Lease,
  type Orders,
  type Placement,
  type PlacementPage,
  type Placements,
  type Released,
  type ServerInfo,
} from "./replies.ts";

export interface DirectoryCall<R> extends Call<R> {
  /** `repeatable`: a write of which a second copy does no harm, however late it comes. */
  readonly kind: "read" | "repeatable" | "once";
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
  /** The state cannot be handed over, so the key's only owner gets it back, with a new token. */
  readonly keep?: boolean;
  /** The state cannot be handed over, and the key moves without it. It counts as orphaned. */
  readonly lost?: boolean;
}

export type Joining = { readonly url: string } & Optional<
  Registration & { lost: number; load: number; resume: boolean }
>;

const directoryCall = <R>(
  name: CommandName,
  kind: DirectoryCall<R>["kind"],
  words: readonly Word[],
  options: Parameters<typeof withOptions>[1] = {},
): DirectoryCall<R> => {
  const { rest, decode } = call(name, withOptions([...words], options), (reply) => fromReply(reply) as R);
  return { name, kind, rest, decode };
};

export const join = ({
  url,
  name,
  zone,
  weight,
  load,
  ttl,
  handover,
  shares,
  instance,
  lost,
  resume,
}: Joining) =>
  directoryCall<Lease>("directory.join", instance === undefined ? "once" : "repeatable", [url], {
    name,
    zone: zone || undefined,
    weight,
    load,
    ttl: whole(ttl),
    handover: whole(handover),
    shares,
    instance,
    lost,
    resume,
  });

export const renew = ({ lease, seen, load, drain, hot }: Renewal) =>
  directoryCall<Lease>(
    "directory.renew",
    "repeatable",
    [lease, ...(hot ? ["hot", hot.length, ...hot.flat()] : [])],
    { seen, load, drain },
  );

export const orders = (lease: number, cursor: number, wait?: number) =>
  directoryCall<Orders>("directory.orders", "read", [lease, cursor], { block: whole(wait) || undefined });

/** Confirms the orders up to the cursor, gives an owner to each key that is not in the directory, and reads further orders. */
export const acquire = (lease: number, cursor: number, keys: readonly string[]) =>
  directoryCall<Acquired>(".acquire", "repeatable", [lease, cursor, ...keys]);

/** Opens the server's bucket. With its token, closes it, or reports its number of `keys`. */
export const bucket = (lease: number, cursor: number, token?: number, keys?: number) =>
  directoryCall<Orders>(".bucket", "repeatable", [lease, cursor], { token, keys });

export const implicit = (lease: number, cursor: number, keys: readonly string[]) =>
  directoryCall<Implicit>(".implicit", "read", [lease, cursor, ...keys]);

export const release = (lease: number, releases: readonly Release[]) =>
  directoryCall<Released>("directory.release", "repeatable", [
    lease,
    ...releases.flatMap(({ token, ...how }) => withOptions([token], how)),
  ]);

export const leave = (lease: number) => directoryCall<boolean>("directory.leave", "repeatable", [lease]);

export const lookup = (keys: readonly string[]) =>
  directoryCall<Placements>("directory.lookup", "repeatable", keys);

export const owners = (keys: readonly string[]) =>
  directoryCall<Placements>("directory.owners", "read", keys);

export const changes = (cursor: number, wait?: number) =>
  directoryCall<Changes>("directory.changes", "read", [cursor], { block: whole(wait) || undefined });

export const report = (
  server: string,
  reporter: string,
  { zone, reached }: Optional<{ zone: string; reached: boolean }>,
) =>
  directoryCall<ServerInfo | null>("directory.report", "once", [server, reporter], {
    zone: zone || undefined,
    reached,
  });

export const move = (key: string, to?: string) =>
  directoryCall<Placement>("directory.move", "once", to === undefined ? [key] : [key, to]);

export const share = (key: string, owners: number) =>
  directoryCall<Placement>("directory.share", "once", [key, owners]);

export const drain = (server: string) => directoryCall<ServerInfo>("directory.drain", "once", [server]);

export const resume = (server: string) => directoryCall<ServerInfo>("directory.resume", "once", [server]);

export const rebalance = (budget?: number) =>
  directoryCall<number>("directory.rebalance", "once", [], { budget });

export const configure = (settings: Optional<DirectorySettings>) =>
  directoryCall<DirectorySettings>("directory.configure", "once", [], settings);

export const info = () => directoryCall<DirectoryInfo>("directory.info", "read", []);

export const keys = ({ server, after, count }: Optional<{ server: string; after: string; count: number }>) =>
  directoryCall<PlacementPage>("directory.keys", "read", [], { server, after, count });

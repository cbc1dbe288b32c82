/** The live state of the cluster, and how its parts are shown everywhere. */
import type { ReactNode } from "react";
import type { Output } from "../api/index.ts";
import type { Live } from "../live/stream.ts";
import { href, Loading, Notice, plural, type Tone } from "../ui/index.ts";

export type Overview = Output<"GET /v1/cluster">;
export type Keyspace = Overview["keyspaces"][number];
export type Shard = Keyspace["shards"][number];
export type LiveOverview = Live<Overview>;

export const HEALTH_TONES: Readonly<Record<Overview["health"], Tone>> = {
  healthy: "good",
  degraded: "warn",
  unavailable: "bad",
};

export const isSystem = ({ shards }: Keyspace): boolean => shards[0]?.group === 0;

export const shardHref = ({ group }: Shard): string => href(["cluster"], { group: String(group) });

export const keyspaceHref = (keyspace: Keyspace): string =>
  isSystem(keyspace) ? shardHref(keyspace.shards[0]!) : href(["cluster"], { keyspace: keyspace.name });

const NODE_COLORS = 6;

/** Maps node names to colours, for the attribute `data-node`. */
export const colorsOf = ({ nodes }: Overview): ReadonlyMap<string, number> =>
  new Map(nodes.map(({ name }, index) => [name, (index % NODE_COLORS) + 1]));

export function NodeLink({ name }: { readonly name: string }): ReactNode {
  return <a href={href(["cluster"], { node: name })}>{name}</a>;
}

export function ledBy({ keyspaces }: Overview, node: string): string {
  const led = keyspaces.flatMap(({ shards }) => shards).filter(({ leader }) => leader === node);
  const count = led.filter(({ group }) => group !== 0).length;
  const parts = [count > 0 && plural(count, "shard"), count < led.length && "the system group"];
  return parts.filter(Boolean).join(" and ") || "nothing";
}

/** Explains why the data shown is missing or stale. */
export function Freshness({ live: { data, error, state } }: { readonly live: LiveOverview }): ReactNode {
  if (state !== "offline" && error === null) return data === undefined && <Loading />;
  return (
    <Notice tone="warn" title="The state of the cluster is unknown.">
      {error} {data === undefined ? "Trying again…" : "Showing the last known state while trying again…"}
    </Notice>
  );
}

/** The channels and keys that publishers and subscribers agree on, and what else they share. */
import { channel, type ChannelOf } from "../../../client/channels/declare.ts";
import type { SimulatedCluster } from "../../simulated-cluster.ts";
import type { Endpoints } from "./endpoints.ts";
import type { ChannelRecord } from "./record.ts";

export interface ChannelScene {
  readonly cluster: SimulatedCluster;
  readonly endpoints: Endpoints;
  readonly record: ChannelRecord;
  isHealed(): boolean;
}

export type Declared = Readonly<Record<"plain" | "causal" | "total" | "rumor", ChannelOf<string>>>;

export const DECLARED: Declared = {
  plain: channel<string>({ name: "news" }),
  causal: channel<string>({ name: "news", order: "causal" }),
  total: channel<string>({ name: "news", order: "total" }),
  rumor: channel<string>({ name: "news", spread: "rumors" }),
};

export const TOPICS: readonly string[] = ["a", "b"];

/** Half of all draws are of ordinary channels. */
export const KINDS: readonly (keyof Declared)[] = ["plain", "plain", "plain", "causal", "total", "rumor"];

export const channelOf = (kind: keyof Declared, topic: string): string =>
  `${kind === "plain" ? "" : `${kind}:`}news:${topic}`;

export const CHANNELS: readonly string[] = [...new Set(KINDS)].flatMap((kind) =>
  TOPICS.map((topic) => channelOf(kind, topic)),
);

/** The lists to which scripts and transactions add the ids of their messages. */
export const LOGS: readonly string[] = ["sim:log:1", "sim:log:2"];

/** Notifications are in order within one shard, so their keys share a hash tag. Each key ends with its id. */
export const NOTIFYING = "sim:{notifying}:";
export const NOTIFYING_LOG = "sim:{notifying}log";
/** Stands for the channels of all those keys. */
export const NOTIFICATIONS = `__keyspace@0__:${NOTIFYING}*`;

/** A message is a JSON string that begins with its id, so that the typed client can read it. */
export const valueOf = (id: number, bytes: number): string => String(id).padEnd(bytes);
export const messageOf = (id: number, bytes: number): string => `"${valueOf(id, bytes)}"`;
export const idOf = (message: string): number => Number.parseInt(message.slice(1, 12), 10);

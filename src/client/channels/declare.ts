/** Declares a pub/sub channel among a client's keyspaces. */
import { KvorumError } from "../../core/errors.ts";
import { checkOptions, type OptionNames } from "../calls/check-options.ts";
import { optionalNameText } from "../calls/name-text.ts";
import { VALUE_OPTIONS } from "../schema/declared-options.ts";
import type { FitsJson } from "../schema/json-type.ts";
import type { CheckedOptions, EncodedOptions, Opened, TypedOptions } from "../schema/keyspaces.ts";
import type { InputOf, OutputOf, StandardSchema } from "../schema/standard-schema.ts";
import { type ValueOptions, valuesOf } from "../schema/values.ts";
import { Channel } from "./channel.ts";

const ORDERS = ["fifo", "causal", "total"] as const;

export type ChannelOrder = (typeof ORDERS)[number];

export type ChannelOptions = {
  /** What Redis and HTTP clients call it, after the prefix of its `order`. Default: as for a keyspace. */
  readonly name?: string;
} & (
  | {
      /** Only a part of the channel's name, since every channel delivers in total order. */
      readonly order?: ChannelOrder;
      readonly spread?: "direct";
    }
  | {
      /** Likewise only a part of its name. */
      readonly spread: "rumors";
      readonly order?: never;
    }
);

const CHANNEL_OPTIONS: OptionNames<ChannelOptions> = {
  name: "channel topic",
  order: "ordering ordered guarantee reliable",
  spread: "rumors rumor gossip replication",
};

export type ChannelOf<In, Out = In> = Opened<Channel<In, Out>>;

/**
 * Declares a pub/sub channel. Only current subscribers receive a message. Nothing is stored, so `ensure` has
 * nothing to create.
 */
export function channel<S extends StandardSchema>(
  options: CheckedOptions<S, ChannelOptions>,
): ChannelOf<InputOf<S>, OutputOf<S>>;
export function channel<T>(options: EncodedOptions<T, ChannelOptions>): ChannelOf<T>;
export function channel<T>(
  this: FitsJson<T>,
  options?: TypedOptions<T, ChannelOptions>,
): ChannelOf<NoInfer<T>>;
export function channel<In, Out>(given: ChannelOptions & ValueOptions<In, Out> = {}): Opened<object> {
  checkOptions(given, CHANNEL_OPTIONS, VALUE_OPTIONS);
  const prefix = prefixOf(given);
  const name = optionalNameText(given.name, "A channel's name");
  return {
    kind: "opened",
    options: {},
    stored: false,
    open: (caller, { keyspace }) =>
      new Channel(caller, prefix, checkedName(name ?? keyspace), valuesOf(given)),
  };
}

/** The beginning of a channel's name. It chooses a guarantee only before cluster version 13. */
function prefixOf({
  order,
  spread = "direct",
}: {
  readonly order?: string;
  readonly spread?: string;
}): string {
  if (order !== undefined && !ORDERS.some((known) => known === order))
    throw new KvorumError("bad-request", `A channel's order is one of ${ORDERS.join(", ")}.`);
  if (spread === "direct") return order === undefined ? "" : `${order}:`;
  if (spread !== "rumors") throw new KvorumError("bad-request", "A channel's spread is direct or rumors.");
  if (order === undefined) return "rumor:";
  throw new KvorumError("bad-request", "A channel has an order or is spread by rumors: choose one.");
}

function checkedName(name: string): string {
  if (!/^(fifo|causal|total|rumor)(:|$)/.test(name)) return name;
  throw new KvorumError(
    "bad-request",
    `A channel named "${name}" would begin with a reserved prefix. Give it another name, and use order or spread.`,
  );
}

/**
 * The guarantees that a channel's name can ask for, up to its first colon. The sequence gives all of them to every
 * channel, so they matter only to the groups in `broadcast/`.
 */
import { type BroadcastOptions, DEFAULT_BROADCAST_OPTIONS } from "../../../protocols/broadcast/index.ts";

export const GUARANTEES = ["plain", "fifo", "causal", "total", "rumor"] as const;

/**
 * `plain`: best effort, in each publisher's order. `rumor`: the same, carried by rumors. The others are
 * reliable, in the order that they name.
 */
export type Guarantee = (typeof GUARANTEES)[number];

const COLON = 58;
const MAX_NAME_LENGTH = Math.max(...GUARANTEES.map(({ length }) => length));

export function guaranteeOf(channel: Uint8Array): Guarantee {
  const colon = channel.subarray(0, MAX_NAME_LENGTH + 1).indexOf(COLON);
  if (colon < 0) return "plain";
  const prefix = String.fromCharCode(...channel.subarray(0, colon));
  return GUARANTEES.find((name) => name === prefix) ?? "plain";
}

export const isBestEffort = (guarantee: Guarantee): guarantee is "plain" | "rumor" =>
  guarantee === "plain" || guarantee === "rumor";

/**
 * What a reliable group keeps is bounded by messages times bytes for each publisher: 1,024 of 64 KiB. Best
 * effort keeps only what waits for an earlier message.
 */
export const optionsOf = (guarantee: Guarantee): Omit<BroadcastOptions, "id"> =>
  isBestEffort(guarantee)
    ? {
        ...DEFAULT_BROADCAST_OPTIONS,
        reliability: "best-effort",
        order: "fifo",
        maxHeldBack: 256,
        maxPayloadBytes: 1 << 20,
      }
    : { ...DEFAULT_BROADCAST_OPTIONS, reliability: "reliable", order: guarantee, maxPayloadBytes: 64 << 10 };

/** Stands for all guarantees in `ChannelListener.onInterrupted`: the listener should go to another node. */
export const ALL_GUARANTEES = "all";

/** In `ChannelListener.onInterrupted`: messages of any channel are missing, and the node is fine again. */
export const MISSED = "missed";

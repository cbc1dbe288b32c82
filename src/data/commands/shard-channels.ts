/**
 * Shard channels, which Redis keeps in a separate namespace. Here a suffix marks them, because the prefix of
 * a channel name selects its delivery guarantee before cluster version 13.
 */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { Failure } from "../../core/reply.ts";
import { compileGlob } from "../engine/arguments/glob.ts";

const MARK = "\0\xffshard";

export const shardChannel = (name: Uint8Array): Uint8Array => binaryBytes(binaryString(name) + MARK);
export const isShardChannel = (channel: string): boolean => channel.endsWith(MARK);
export const shardChannelName = (channel: Uint8Array): Uint8Array => channel.subarray(0, -MARK.length);
export const withoutShardMark = (channel: string): string =>
  isShardChannel(channel) ? channel.slice(0, -MARK.length) : channel;

/** No pattern matches a shard channel. */
export function compileChannelPattern(pattern: string): (channel: string) => boolean {
  const matches = compileGlob(pattern);
  return (channel) => matches(channel) && !isShardChannel(channel);
}

/** As long as a key. Scripts in the log depend on it, so changing it needs a new cluster version. */
export const MAX_CHANNEL_BYTES = 64 * 1024;
/** A name of up to this length is always published. */
const SHORT_NAME_BYTES = 256;
/** Limit on the length of a longer name multiplied by the number of patterns it is matched against. */
export const MAX_MATCHED_BYTES = 8 * 1024 * 1024;

/** Every pattern may have to search the whole name, and a message is delivered in one piece. */
export function refuseLongChannel(nameBytes: number, patterns: number): Failure | null {
  if (nameBytes <= SHORT_NAME_BYTES || nameBytes * patterns <= MAX_MATCHED_BYTES) return null;
  const most = Math.max(SHORT_NAME_BYTES, Math.floor(MAX_MATCHED_BYTES / patterns));
  return new Failure(
    `ERR While clients listen to ${patterns} patterns, a channel's name has at most ${most} bytes. It was not done.`,
    "too-large",
  );
}

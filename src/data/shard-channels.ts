/** Redis keeps shard channels apart from the others. Here a mark does that: at the end of the name, as its start chooses the guarantee. */
import { binaryBytes, binaryString } from "../core/bytes.ts";
import { compileGlob } from "./glob.ts";

const MARK = "\0\xffshard";

export const shardChannel = (name: Uint8Array): Uint8Array => binaryBytes(binaryString(name) + MARK);
export const isShardChannel = (channel: string): boolean => channel.endsWith(MARK);
export const shardChannelName = (channel: Uint8Array): Uint8Array => channel.subarray(0, -MARK.length);

/** No pattern matches a shard channel. */
export function compileChannelPattern(pattern: string): (channel: string) => boolean {
  const matches = compileGlob(pattern);
  return (channel) => matches(channel) && !isShardChannel(channel);
}

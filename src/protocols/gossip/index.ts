/** Gossip, a protocol for merging keyspaces. Rumor mongering is also exported on its own. */
export { gossipCodec, readRumorMessage, writeRumorMessage } from "./codec.ts";
export { DEFAULT_GOSSIP_OPTIONS, Gossip } from "./gossip.ts";
export type { RumorEffect, RumorId, RumorInput, RumorMessage } from "./messages.ts";
export { DEFAULT_RUMOR_OPTIONS } from "./options.ts";
export type { RumorOptions } from "./options.ts";
export { RumorMonger } from "./rumor.ts";

/** Leaderless quorums, a protocol for merging keyspaces. */
export { quorumCodec } from "./codec.ts";
export { DEFAULT_QUORUM_OPTIONS } from "./options.ts";
export type { QuorumOptions } from "./options.ts";
export { Quorum } from "./quorum.ts";

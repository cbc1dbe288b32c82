/** The state of a shard of a merging keyspace. */
export { refusalOf } from "./commands.ts";
export type * from "./contract.ts";
export { RecordCheck } from "./record-check.ts";
export { MergingShard } from "./shard.ts";
export { isSameReading, type Reading, Trace } from "./reading.ts";
export { PIECE_ITEMS } from "./clearing.ts";
export { type Pieces, piecesOf, type PieceSource } from "./pieces.ts";

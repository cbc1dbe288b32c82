/** What the readers of dumps and of RDB files share. This folder knows nothing of shards. */
import { type ByteReader, CodecError } from "../../../core/bytes.ts";

/** A dump in memory, or a file. */
export type Input = Pick<ByteReader, "u8" | "u32" | "raw">;

/** The value may be well-formed, but is too large or of a kind that Kvorum lacks. */
export class UnsupportedValue extends Error {}

export class TooManyElements extends UnsupportedValue {}

export function check(holds: boolean, otherwise: string): asserts holds {
  if (!holds) throw new CodecError(otherwise);
}

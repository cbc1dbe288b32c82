/** Decodes a client's operation, unless its arguments would exhaust the heap: each takes only a byte of its frame. */
import { ByteReader } from "../../core/bytes.ts";
import { failureReply } from "../../data/engine/failures.ts";
import { callsOf, type Operation } from "../../data/engine/log/batch.ts";
import { decodeUncheckedOperation } from "../../data/shard/batch-codec.ts";
import { MANY_VALUES, MAX_VALUES } from "../options/heap.ts";

export const TOO_MANY_ARGUMENTS = failureReply(
  "too-large",
  `The request has more than ${MAX_VALUES} commands and arguments, which is all that this node's heap has room for.`,
);

export const NO_ROOM = failureReply(
  "overloaded",
  "The large requests of other clients leave no room for this one on the node's heap.",
);

/** The values of unanswered requests, of all nodes in this process. */
export const unanswered = { values: 0 };

/** Its commands, arguments and watched keys. A request of few `bytes` is not worth counting. */
export function valuesOf(operation: Operation, bytes: number): number {
  if (bytes < MANY_VALUES) return 0;
  const watched = operation.kind === "transaction" ? operation.watched.length : 0;
  return callsOf(operation).reduce((sum, { args }) => sum + 1 + args.length, watched);
}

/** Stands for an operation that was not decoded. */
export const UNDECODED: Operation = { kind: "transaction", watched: [], calls: [] };

/** Each command and argument begins with a number. */
class CountingReader extends ByteReader {
  left = 0;

  override varint(): number {
    if (--this.left < 0) throw TOO_MANY_ARGUMENTS;
    return super.varint();
  }
}

export function decodeCounted(reader: ByteReader, most = MAX_VALUES): Operation {
  if (reader.remaining <= most) return decodeUncheckedOperation(reader);
  const counting = new CountingReader(reader.raw(reader.remaining));
  counting.left = most;
  try {
    const operation = decodeUncheckedOperation(counting);
    counting.end();
    return operation;
  } catch (error) {
    if (error === TOO_MANY_ARGUMENTS) return UNDECODED;
    throw error;
  }
}

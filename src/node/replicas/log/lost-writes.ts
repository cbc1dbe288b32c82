/** Formats the writes that only a former primary had, so that an operator can redo some of them. */
import { binaryString } from "../../../core/bytes.ts";
import { orNull } from "../../../core/caught.ts";
import type { Committed } from "../../../core/replication/machine.ts";
import type { OrderedVocabulary } from "../../../core/replication/ordered.ts";
import { callsOf } from "../../../data/engine/log/batch.ts";
import { decodeBatch } from "../../../data/shard/batch-codec.ts";

/** One line of the saved text. */
export interface LostWrite {
  /** When the write was accepted, as ISO 8601. */
  readonly at: string;
  /** The Redis database, unless that is 0. */
  readonly database?: number;
  /** The command and its arguments, as text where possible. */
  readonly command: readonly (string | { readonly base64: string })[];
}

export interface LostWrites {
  readonly writes: number;
  /** A `LostWrite` for each as JSON, a line each, in their order. */
  readonly text: string;
}

export function describeLost(entries: readonly Committed<OrderedVocabulary>[], database = 0): LostWrites {
  const lines = entries.flatMap((entry) => {
    if (entry.kind !== "command") return [];
    const { time, operations } = decodeBatch(entry.command);
    const at = new Date(time).toISOString();
    const calls = operations.flatMap(callsOf).filter(({ spec }) => !spec.housekeeping);
    return calls.map(({ spec, args }) => {
      const write: LostWrite = {
        at,
        ...(database !== 0 && { database }),
        command: [spec.name, ...args.map(readable)],
      };
      return `${JSON.stringify(write)}\n`;
    });
  });
  return { writes: lines.length, text: lines.join("") };
}

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Returns the bytes as text if possible, otherwise in base64. */
function readable(bytes: Uint8Array): string | { readonly base64: string } {
  return orNull(TypeError, () => utf8.decode(bytes)) ?? { base64: btoa(binaryString(bytes)) };
}

/** The payload of FUNCTION DUMP and RESTORE in Redis 7.0's format: each library's source after a marker. */
import { ByteReader, ByteWriter, CodecError } from "../../core/bytes.ts";
import { Failure } from "../../core/reply.ts";
import type { Args } from "../engine/contract.ts";
import { seal, unseal } from "../commands/rdb/payload.ts";
import { RdbReader, writeString } from "../commands/rdb/strings.ts";
import { UnsupportedValue } from "../commands/rdb/input.ts";
import { atOnce, type Work } from "../engine/work.ts";
import { MAX_BYTES, MAX_FUNCTIONS, TOO_MANY } from "./libraries.ts";

const LIBRARY = 0xf5;

export function dumpOf(sources: Args): Work<Uint8Array> {
  const body = new ByteWriter();
  for (const source of sources) {
    body.u8(LIBRARY);
    writeString(body, source);
  }
  return seal(body);
}

export function sourcesIn(dump: Uint8Array): Args | Failure {
  if (dump.length > MAX_BYTES) return TOO_MANY;
  const body = atOnce(unseal(dump));
  if (body === null) return new Failure("ERR DUMP payload version or checksum are wrong");
  const input = new ByteReader(body);
  const reader = new RdbReader(input, { elements: MAX_FUNCTIONS, bytes: MAX_BYTES });
  const sources: Uint8Array[] = [];
  try {
    while (input.remaining > 0) {
      if (input.u8() !== LIBRARY) return new Failure("ERR given type is not a function");
      if (sources.push(reader.string()) > MAX_FUNCTIONS) return TOO_MANY;
    }
    return sources;
  } catch (error) {
    if (error instanceof UnsupportedValue) return TOO_MANY;
    if (error instanceof CodecError) return new Failure("ERR Failed loading library payload");
    throw error;
  }
}

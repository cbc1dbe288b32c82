/** Replies that commands of several types build. */
import { binaryBytes } from "../../core/bytes.ts";
import { MapReply, type Reply } from "../../core/reply.ts";

/** A map with these fields. Texts are binary strings, and become bulk strings. */
export const mapOf = (fields: Readonly<Record<string, Reply | string>>): MapReply =>
  new MapReply(
    Object.entries(fields).map(([name, value]) => [
      binaryBytes(name),
      typeof value === "string" ? binaryBytes(value) : value,
    ]),
  );

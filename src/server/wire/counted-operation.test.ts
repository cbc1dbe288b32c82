import { expect, test } from "vitest";
import { encodeWireOperation } from "../../api/operation.ts";
import { ByteReader, ByteWriter } from "../../core/bytes.ts";
import { call } from "../../data/data.testkit.ts";
import type { Operation } from "../../data/engine/log/batch.ts";
import { decodeCounted, UNDECODED } from "./counted-operation.ts";

const deleting = (keys: number): Operation => ({
  kind: "command",
  ...call("del", ...Array<string>(keys).fill("key")),
});
const calls = Array.from({ length: 60 }, () => call("get", "key"));

test.each([
  [deleting(90), true],
  [deleting(110), false],
  [{ kind: "transaction", watched: [], calls } as const, false],
])("an operation is decoded only if it has few enough commands and arguments (%#)", (operation, fits) => {
  const writer = new ByteWriter();
  encodeWireOperation(writer, operation);
  const reader = new ByteReader(writer.finish());
  expect([decodeCounted(reader, 100) !== UNDECODED, reader.remaining]).toEqual([fits, 0]);
});

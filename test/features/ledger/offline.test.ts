/**
 * The export in docs/guides/ledgers.md, whose hashes Python's hashlib computed, as people save it and as somebody
 * changes it.
 */
import { readFileSync } from "node:fs";
import { Readable } from "node:stream";
import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";

const EXPORT = /```jsonl\n([^]*?)```/.exec(readFileSync("docs/guides/ledgers.md", "utf8"))![1]!;
const LINES = EXPORT.trim().split("\n");
const OBJECTS = LINES.map((line) => JSON.parse(line) as { root: string; hash: string });

const byteByByte = (input: string | Buffer): Readable =>
  Readable.from([...Buffer.from(input)].map((byte) => Buffer.of(byte)));

async function verify(input: string | Buffer, ...flags: string[]): Promise<string> {
  const { run, out, err } = fakeProcess({ stdin: byteByByte(input) });
  return `${await run("ledger", "verify", "-", ...flags)} ${out()}${err()}`;
}

test.each(
  Object.entries({
    "as it is": EXPORT,
    "from Notepad": `\ufeff${LINES.join("\r\n\r\n")}`,
    "from jq -s": JSON.stringify(OBJECTS, null, 2),
    "in capitals": EXPORT.replace(/[\da-f]{64}/g, (hash) => hash.toUpperCase()),
    packed: gzipSync(EXPORT),
  }),
)("%s", async (_how, input) => {
  expect(await verify(input, "--head", `1:${OBJECTS[1]!.hash}`)).toContain(
    `0 ok  3 entries, head 3:${OBJECTS[0]!.root}`,
  );
});

test.each([
  [/^1 .*line 4: entry 2 does not fit: its content/, EXPORT.replace(":7}", ":9}")],
  [
    /^1 .*line 2 is not UTF-8 text. The file was changed/,
    Buffer.from(EXPORT.replace("paid", "p\xe1id"), "latin1"),
  ],
  [/^1 .*line 1 .*save a copy of it as UTF-8/, Buffer.from(`\ufeff${EXPORT}`, "utf16le")],
  [/^1 .*line 3: entry 1 does not fit: entry 2 stands/, LINES.toSpliced(2, 1).join("\r")],
  [/^1 .*entry 2 does not fit: it is missing/, LINES.slice(0, 3).join("\n")],
  [/^1 .*line 4: entry 2 .* not a complete JSON/, EXPORT.slice(0, -9)],
  [/^1 .*entry 3 .* has only 3/, EXPORT + EXPORT],
  [/^1 .*do not lead to the head/, EXPORT.replace(OBJECTS[0]!.root, OBJECTS[1]!.hash)],
  [/^2 .*the start of an export/, LINES.slice(1).join("\n")],
  [/^2 .*the start of an export/, ""],
  [/^2 .*unexpected end of file/, gzipSync(EXPORT).subarray(0, 200)],
])("%s", async (verdict, input) => expect(await verify(input)).toMatch(verdict));

test("a self-consistent export fails verification against a different trusted head", async () => {
  expect(await verify(EXPORT, "--head", `2:${OBJECTS[1]!.hash}`)).toMatch(
    /^1 .*one from 0 to 1 was rewritten/,
  );
  expect(await verify(EXPORT, "--json", "--head", `4:${OBJECTS[1]!.hash}`)).toContain(
    '1 {"ok":false,"index":3,',
  );
});

import { expect, test } from "vitest";
import { compileGlob } from "../../../../src/data/engine/arguments/glob.ts";
import { binaryOf, dumpOf, fromBinary, hexOf, nameOf, parseHex, parseName } from "./bytes.ts";
import { bytesOf, draftOf, reformatted } from "./draft.ts";
import { compact, indented, linesOf } from "./json.ts";
import { patternOf, placeOf, searchFor } from "./search.ts";
import { timeOfStreamId } from "./stream-id.ts";
import { parseTtl } from "./durations.ts";

const PIECES = [
  "",
  " ",
  "\\",
  "x41",
  "\r",
  "\n",
  "\0",
  "\xff",
  "*",
  "[a]",
  binaryOf("é"),
  binaryOf("\ufeff"),
];
const AWKWARD = PIECES.flatMap((a) => PIECES.flatMap((b) => PIECES.map((c) => fromBinary(a + b + c))));

const finds = (search: string, key: string): boolean => compileGlob(binaryOf(patternOf(search)))(key);

test("names, hex and drafts lose no byte", () => {
  expect(AWKWARD.map(nameOf).map(parseName)).toEqual(AWKWARD);
  expect(AWKWARD.map(hexOf).map(parseHex)).toEqual(AWKWARD);
  const drafts = AWKWARD.map((bytes) => draftOf(bytes));
  expect(drafts.filter(({ text }) => text.includes("\r"))).toEqual([]);
  expect(drafts.map((draft) => bytesOf({ ...draft, isTouched: true }))).toEqual(AWKWARD);
});

test("hex is read as people paste it", () => {
  expect(["0x4A, 0x4b", "4a:4B", "\\x4a\\x4b", "4a4b"].map(parseHex)).toEqual(["JK", "JK", "JK", "JK"]);
  expect(() => parseHex("4 a")).toThrow('"4" is not hex');
});

test("JSON is laid out as usual, and nothing else changes", () => {
  const usual = { a: [1, {}, [], { b: 'x, "y": [\\' }], c: null };
  expect(indented(JSON.stringify(usual))).toBe(JSON.stringify(usual, null, 2));
  const exact = '{"2":12345678901234567890,"1":1.10,"1":"\\u00e9"}';
  expect(compact(indented(exact))).toBe(exact);
  const broken = { ...draftOf(exact), text: "{", isTouched: true };
  expect(() => bytesOf(broken)).toThrow("not JSON");
  expect(bytesOf(reformatted(broken, "text"))).toBe("{");
});

test("a search is a prefix or a pattern", () => {
  expect(
    ["", "user:", "user:*", "*:1", "user:?", "\\x75ser*"].filter((each) => !finds(each, "user:1")),
  ).toEqual([]);
  expect(AWKWARD.filter((prefix) => !finds(searchFor(prefix), `${binaryOf(prefix)}1`))).toEqual([]);
  expect(finds(searchFor("a*"), "ab")).toBe(false);
  expect(placeOf("carts:1*", "default", ["carts"])).toEqual({ keyspace: "carts", q: "1*" });
  expect(placeOf("carts:1*", "shop", ["carts"])).toEqual({ keyspace: "shop", q: "carts:1*" });
});

test("times to live", () => {
  expect(["60s", "1H 30m", "1.5 days", " ", "-1"].map(parseTtl)).toEqual([
    "60000ms",
    "5400000ms",
    "129600000ms",
    null,
    null,
  ]);
  for (const wrong of ["0", "1 month", "-5", "1h 30"])
    expect(() => parseTtl(wrong)).toThrow("no time to live");
  expect(() => parseTtl("60")).toThrow("60s or 60ms");
});

test("lines of JSON know where their blocks end, at any depth", () => {
  const blocks = linesOf('{"a":[1,{},"],"],"b":2}').map(({ block }) => block);
  expect(blocks.filter(Boolean)).toEqual([
    { end: 7, size: 2 },
    { end: 5, size: 3 },
  ]);
  expect(linesOf("[".repeat(20_000) + "]".repeat(20_000))[0]!.block).toEqual({ end: 39_998, size: 1 });
});

test("a hex dump has offsets, and its last row lines up", () => {
  expect(dumpOf(fromBinary("0123456789\n\xff"), 8)).toEqual([
    { offset: "000000", hex: "30 31 32 33 34 35 36 37", text: "01234567" },
    { offset: "000008", hex: "38 39 0a ff            ", text: "89.." },
  ]);
  expect(dumpOf("x".repeat(17), 16).map(({ offset, hex }) => [offset, hex.length])).toEqual([
    ["000000", 48],
    ["000010", 48],
  ]);
});

test("only ids that a clock could have made tell a time", () => {
  expect(["1700000000123-4", "0-1", "17-0", "18446744073709551615-0"].map(timeOfStreamId)).toEqual([
    1_700_000_000_123,
    null,
    null,
    null,
  ]);
});

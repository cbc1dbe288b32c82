import { expect, test } from "vitest";
import { Failure } from "../../../core/reply.ts";
import { commandInBody } from "./requests.ts";

function read(json: string): readonly string[] | string {
  const words = commandInBody(Buffer.from(json));
  return words instanceof Failure ? words.message : words.map((word) => Buffer.from(word).toString());
}

test("long integers keep their digits, and strings and other numbers are read as JSON", () => {
  const json = String.raw`["ü\"1234567890123456789\\", -9007199254740993,0.50000000000000000, 1e3,true,12345678901234567890]`;
  expect(read(json)).toEqual([
    'ü"1234567890123456789\\',
    "-9007199254740993",
    "0.5",
    "1000",
    "true",
    "12345678901234567890",
  ]);
  for (const wrong of ["[01234567890123456789]", '["open\\', "[1234567890123456789"])
    expect(read(wrong)).toMatch(/not JSON/);
});

test("a long integer is found behind a string with escapes", () => {
  const value = ',\n"\\';
  expect(read(`[${JSON.stringify(value)},9007199254740993]`)).toEqual([value, "9007199254740993"]);
});

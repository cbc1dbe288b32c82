import { expect, test } from "vitest";
import { type Answer, elementsOf, errorField, textOf, xmlOf } from "./s3-answers.ts";

const answer = (xml: string): Answer => ({ status: 200, headers: {}, body: Buffer.from(xml) });

const listing = (keys: readonly string[]): string =>
  `<?xml version="1.0" encoding="UTF-8"?>\n<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">${keys
    .map((key) => `\n  <Contents><Key>${key}</Key><ETag>&quot;0a&#34;</ETag></Contents>`)
    .join("")}</ListBucketResult>`;

const keysIn = (xml: string): (string | undefined)[] =>
  elementsOf(xmlOf(answer(xml)), "ListBucketResult", "Contents").map((object) => textOf(object, "Key"));

test.each([0, 1, 2, 1_000])("a listing of %i objects", (count) => {
  const keys = Array.from({ length: count }, (_, index) => `chunks/${index}`);
  expect(elementsOf(xmlOf(answer(listing(keys))), "ListBucketResult")).toHaveLength(1);
  expect(keysIn(listing(keys))).toEqual(keys);
});

test("keys stay text, with their spaces, and entities are decoded once", () => {
  const plain = ["007", "1e3", "0x1f", "true", " a ", " ", "日本"];
  expect(keysIn(listing(plain))).toEqual(plain);
  expect(keysIn(listing(["&lt;&amp;&gt;&quot;&apos;", "&amp;lt;&#38;amp;", "&#xD;&#10;&#x1F600;"]))).toEqual([
    `<&>"'`,
    "&lt;&amp;",
    "\r\n😀",
  ]);
});

test("a listing that is cut short anywhere is none", () => {
  const whole = listing(["a", "b"]);
  for (let end = 0; end < whole.length; end++)
    expect(elementsOf(xmlOf(answer(whole.slice(0, end))), "ListBucketResult")).toEqual([]);
});

test.each([
  ["<Error><Code>SlowDown</Code></Error>", "SlowDown"],
  ['  \n<?xml version="1.0"?>\n  <Error><Code>InternalError</Code></Error>', "InternalError"],
  ["<ErrorResponse><Error><Code>Throttling</Code></Error></ErrorResponse>", "Throttling"],
  ["<Error/>", undefined],
  ["<!DOCTYPE html><html><body><hr>Bad Gateway</body></html>", undefined],
  ["", undefined],
])("the error in %j is %s", (xml, code) => expect(errorField(answer(xml), "Code")).toBe(code));

import { EventEmitter } from "node:events";
import type { ServerResponse } from "node:http";
import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { REQUEST_HEAP_BYTES, VALUE_HEAP_BYTES } from "../options/heap.ts";
import { parseJson } from "./body.ts";
import { admitsJson, countValues, MAX_JSON_VALUES } from "./json.ts";

const newResponse = (): ServerResponse => new EventEmitter() as ServerResponse;

test.each([
  ['{"a":[1,2],"b":{"c":3}}', 5],
  ['["[,{\\",\\\\",1]', 2],
  ["[[[[", 4],
  ['"open, [', 0],
])("%s has %i values", (text, values) => {
  expect(countValues(Buffer.from(text))).toBe(values);
});

test("a body with too many values is refused without being parsed", async () => {
  const parsed = await parseJson(Buffer.from("[".repeat(MAX_JSON_VALUES + 1)), {
    headers: {},
    response: newResponse(),
  });
  expect(parsed).toMatchObject({ message: `The body has more than ${MAX_JSON_VALUES} values.` });
});

test("large bodies wait in order for room, unless their client leaves, and small ones pass", async () => {
  const large = Buffer.alloc(MAX_JSON_VALUES / 2, ",");
  const fitting = Math.floor(REQUEST_HEAP_BYTES / ((VALUE_HEAP_BYTES + 4) * large.length));
  const outcomes: string[] = [];
  const responses = [...Array<Buffer>(fitting + 3).fill(large), Buffer.from("[1]")].map((body, i) => {
    const response = newResponse();
    onTestFinished(() => void response.emit("close"));
    void admitsJson(body, response).then(
      (isAdmitted) => i >= fitting && outcomes.push(`${i - fitting} ${isAdmitted}`),
    );
    return response;
  });
  const after = async (...closed: number[]): Promise<string[]> => {
    for (const i of closed) responses[i]!.emit("close");
    await setImmediate();
    return outcomes.splice(0).toSorted();
  };
  expect(await after()).toEqual(["3 true"]);
  expect(await after(fitting)).toEqual(["0 false"]);
  expect(await after(0)).toEqual(["1 true"]);
});

/** Counters: values that hold a signed 64-bit integer in decimal. */
import { z } from "zod";
import * as stringCalls from "../../../api/types/string/calls.ts";
import { problem } from "../problems.ts";
import { ask, read, write } from "./calls.ts";
import { integer, integerOf, integerOut, READING, WRITING } from "./inputs.ts";
import { type DataRoute, route } from "./route.ts";

const counter = { description: "The counter.", schema: z.strictObject({ value: integerOut }) };

const get = route("GET /counters/{key}", {
  id: "getCounter",
  group: "Counters",
  summary: "Read a counter",
  description: "A counter that was never incremented is 0.",
  query: READING,
  answers: { 200: counter },
  async run(request) {
    const value = await ask(read, request, stringCalls.get());
    if (value === null) return { body: { value: 0 } };
    const text = Buffer.from(value).toString("latin1");
    if (!/^-?\d+$/.test(text)) throw problem("wrong-type", "The key holds a value that is not an integer.");
    return { body: { value: integerOf(BigInt(text)) } };
  },
});

const increment = route("POST /counters/{key}/increment", {
  id: "incrementCounter",
  group: "Counters",
  summary: "Add to a counter",
  description: "Not idempotent: send an `Idempotency-Key` if the request may be repeated.",
  query: WRITING,
  headers: ["idempotency-key", "kvorum-fence"],
  body: z.strictObject({ by: integer.default("1") }).default({ by: "1" }),
  answers: { 200: counter },
  async run(request) {
    const sum = await ask(write, request, stringCalls.increment(request.body.by));
    return { body: { value: integerOf(sum) } };
  },
});

export const counterRoutes: readonly DataRoute[] = [get, increment];

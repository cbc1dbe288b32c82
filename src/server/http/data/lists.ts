/** HTTP routes for lists. */
import { z } from "zod";
import type { Reply } from "../../../core/reply.ts";
import {
  ask,
  block,
  malformed,
  operationKind,
  type OperationKind,
  operationRoutes,
  read,
  REMOVED,
  write,
  type WriteRequest,
} from "./calls.ts";
import { bytesOut, jsonOf, PAGING, READING, wait, WRITING } from "./inputs.ts";
import { bytes } from "../../schemas/fields.ts";
import { answering, type DataRoute, route } from "./route.ts";
import type { CommandCall } from "../../../data/engine/contract.ts";
import * as listCalls from "../../../api/types/list/calls.ts";

const group = "Lists";

const end = z.enum(["head", "tail"]);
const index = z.int().meta({ description: "0 is the head, -1 the tail." });
const POP = { count: z.int().min(1).max(1000).default(1), at: end.default("head") };

const SIZE = {
  gives: z.strictObject({ size: z.int() }),
  result: (size: number) => ({ size }),
};
const DONE = { gives: z.strictObject({}), result: () => ({}) };
const ELEMENTS = {
  gives: z.strictObject({ elements: z.array(bytesOut) }),
  result: (elements: readonly Uint8Array[]) => ({ elements: elements.map(jsonOf) }),
};

export const listOperations = {
  pushElements: operationKind({
    takes: { elements: z.array(bytes).min(1), at: end.default("tail") },
    call: ({ elements, at }) => listCalls.push(at, elements),
    ...SIZE,
  }),
  popElements: operationKind({
    takes: POP,
    call: ({ count, at }) => listCalls.popMany(at, count),
    ...ELEMENTS,
  }),
  setElement: operationKind({
    takes: { index, element: bytes },
    call: (given) => listCalls.set(given.index, given.element),
    ...DONE,
  }),
  removeElements: operationKind({
    takes: {
      element: bytes,
      count: z.int().min(1).optional().meta({ description: "From the head. Default: all." }),
    },
    call: ({ element, count }) => listCalls.remove(element, count ?? 0),
    ...REMOVED,
  }),
  trimList: operationKind({
    takes: { first: index.default(0), last: index.default(-1) },
    call: ({ first, last }) => listCalls.trim(first, last),
    ...DONE,
  }),
} satisfies Record<string, OperationKind>;

const change = operationRoutes(group, "/lists", listOperations);

const range = route("GET /lists/{key}", {
  id: "listElements",
  group,
  summary: "List elements in their order",
  query: {
    ...READING,
    limit: PAGING.limit,
    first: z
      .string()
      .regex(/^-?\d{1,15}$/, "expected a whole number")
      .transform(Number)
      .default(0)
      .meta({ description: "The index to begin at; a negative one counts from the tail." }),
  },
  answers: { 200: { description: "None if the key does not exist.", schema: ELEMENTS.gives } },
  async run(request) {
    const { first, limit } = request.query;
    const last = Math.min(first + limit - 1, first < 0 ? -1 : Infinity);
    return { body: ELEMENTS.result(await ask(read, request, listCalls.range(first, last))) };
  },
});

const size = route("GET /lists/{key}/size", {
  id: "countElements",
  group,
  summary: "Count elements",
  query: READING,
  answers: { 200: { description: "0 if the key does not exist.", schema: SIZE.gives } },
  run: async (request) => ({ body: SIZE.result(await ask(read, request, listCalls.size())) }),
});

function waitInLine(request: WriteRequest, call: CommandCall): Promise<Reply> {
  if (request.incoming.headers["kvorum-fence"] === undefined) return block(request, call);
  throw malformed("Kvorum-Fence", "a request that waits cannot have one");
}

const pop = route("POST /lists/{key}/pop", {
  id: "popElements",
  group,
  summary: "Take elements from an end, or wait for some",
  query: { ...WRITING, wait: wait.optional() },
  headers: ["idempotency-key", "kvorum-fence"],
  body: z.strictObject(POP),
  answers: { 200: { description: "What was taken, if anything.", schema: ELEMENTS.gives } },
  async run(request) {
    const { key, body, query } = request;
    const elements = query.wait
      ? await ask(waitInLine, request, listCalls.waitAndPop(key, body.at, body.count, query.wait))
      : await ask(write, request, listCalls.popMany(body.at, body.count));
    return { body: ELEMENTS.result(elements) };
  },
});

const move = route("POST /lists/{key}/move", {
  id: "moveElement",
  group,
  summary: "Move an element to another list in one step, or wait for one",
  query: { ...WRITING, wait: wait.optional() },
  headers: ["idempotency-key", "kvorum-fence"],
  body: z.strictObject({ destination: bytes, from: end.default("head"), to: end.default("tail") }),
  answers: answering("Null if there was none.", { element: bytesOut.nullable() }),
  async run(request) {
    const { key, body, query } = request;
    const call = listCalls.move(key, request.keyOf(body.destination), body.from, body.to, query.wait);
    const element = await ask(query.wait ? waitInLine : write, request, call);
    return { body: { element: element && jsonOf(element) } };
  },
});

export const listRoutes: readonly DataRoute[] = [
  range,
  size,
  change("push", "pushElements", "Add elements at an end, in the order given", "The new size."),
  pop,
  move,
  change("set", "setElement", "Replace the element at an index", "It is replaced."),
  change("remove", "removeElements", "Remove equal elements", "How many there were."),
  change("trim", "trimList", "Keep only the elements from one index to another", "The others are removed."),
];

/** Maps: fields with a value each. */
import { z } from "zod";
import { scanElements } from "../../../api/types/key/calls.ts";
import { ADDED, ask, noSuchKey, operationKind, operationRoutes, read, REMOVED, write } from "./calls.ts";
import {
  bytesOut,
  cursorOut,
  integer,
  integerOf,
  integerOut,
  jsonOf,
  PAGING,
  READING,
  WRITING,
} from "./inputs.ts";
import { bytes } from "../../schemas/fields.ts";
import { cursorOf, fromCursor } from "./pages.ts";
import { answering, type DataRoute, route } from "./route.ts";
import * as hashCalls from "../../../api/types/hash/calls.ts";

const FIELD = "/maps/{key}/fields/{field}";

const list = route("GET /maps/{key}", {
  id: "listFields",
  group: "Maps",
  summary: "List the fields of a map",
  description: "A map that does not exist has no fields. A null cursor marks the end.",
  query: { ...READING, ...PAGING },
  answers: answering("A page of fields.", {
    fields: z.array(z.strictObject({ name: bytesOut, value: bytesOut })),
    cursor: cursorOut,
  }),
  async run(request) {
    const { cursor, limit } = request.query;
    const page = await ask(read, request, scanElements(".hscan", fromCursor(cursor), limit));
    const { elements } = page;
    const fields = elements.flatMap((name, i) =>
      i % 2 === 0 ? [{ name: jsonOf(name), value: jsonOf(elements[i + 1]!) }] : [],
    );
    return { body: { fields, cursor: cursorOf(page.next) } };
  },
});

const change = operationRoutes("Maps", "/maps", {
  setFields: operationKind({
    takes: { fields: z.array(z.strictObject({ name: bytes, value: bytes })).min(1) },
    call: ({ fields }) => hashCalls.set(fields.map(({ name, value }) => [name, value])),
    ...ADDED,
  }),
  removeFields: operationKind({
    takes: { fields: z.array(bytes).min(1) },
    call: ({ fields }) => hashCalls.remove(fields),
    ...REMOVED,
  }),
});
const set = change("set", "setFields", "Set fields atomically", "How many were new.");
const remove = change("remove", "removeFields", "Remove fields", "How many existed.");

const getField = route(`GET ${FIELD}`, {
  id: "getField",
  group: "Maps",
  summary: "Read one field",
  query: READING,
  answers: {
    200: { description: "The field's value.", schema: "bytes" },
    404: { description: "The map or the field does not exist.", schema: null },
  },
  async run(request) {
    const value = await ask(read, request, hashCalls.get(request.element("field")));
    if (value === null) throw noSuchKey();
    return { headers: { "content-type": "application/octet-stream" }, body: value };
  },
});

const putField = route(`PUT ${FIELD}`, {
  id: "putField",
  group: "Maps",
  summary: "Set one field to the body's bytes",
  query: WRITING,
  headers: ["idempotency-key", "kvorum-fence"],
  body: "bytes",
  answers: { 204: { description: "Done.", schema: null } },
  async run(request) {
    const value = request.body ?? new Uint8Array(0);
    await ask(write, request, hashCalls.set([[request.element("field"), value]]));
    return { status: 204 };
  },
});

const increment = route(`POST ${FIELD}/increment`, {
  id: "incrementField",
  group: "Maps",
  summary: "Add to a field that holds an integer",
  query: WRITING,
  headers: ["idempotency-key", "kvorum-fence"],
  body: z.strictObject({ by: integer.default("1") }).default({ by: "1" }),
  answers: answering("The field.", { value: integerOut }),
  async run(request) {
    const call = hashCalls.increment(request.element("field"), request.body.by);
    return { body: { value: integerOf(await ask(write, request, call)) } };
  },
});

export const mapRoutes: readonly DataRoute[] = [list, set, remove, getField, putField, increment];

/** Sets of distinct members. */
import { z } from "zod";
import { scanElements } from "../../../api/types/key/calls.ts";
import { ADDED, ask, operationKind, operationRoutes, read, REMOVED } from "./calls.ts";
import { bytesOut, cursorOut, jsonOf, PAGING, READING } from "./inputs.ts";
import { bytes } from "../../schemas/fields.ts";
import { cursorOf, fromCursor } from "./pages.ts";
import { answering, type DataRoute, route } from "./route.ts";
import * as setCalls from "../../../api/types/set/calls.ts";

const members = z.array(bytes).min(1);

const list = route("GET /sets/{key}", {
  id: "listMembers",
  group: "Sets",
  summary: "List the members of a set",
  description: "A set that does not exist has no members. A null cursor marks the end.",
  query: { ...READING, ...PAGING },
  answers: answering("A page of members.", { members: z.array(bytesOut), cursor: cursorOut }),
  async run(request) {
    const { cursor, limit } = request.query;
    const page = await ask(read, request, scanElements(".sscan", fromCursor(cursor), limit));
    return { body: { members: page.elements.map(jsonOf), cursor: cursorOf(page.next) } };
  },
});

const has = route("GET /sets/{key}/members/{member}", {
  id: "hasMember",
  group: "Sets",
  summary: "Check whether a set has a member",
  query: READING,
  answers: answering("Whether the set has the member.", { member: z.boolean() }),
  async run(request) {
    const member = await ask(read, request, setCalls.has(request.element("member")));
    return { body: { member } };
  },
});

export const setOperations = {
  addMembers: operationKind({
    takes: { members },
    call: (given) => setCalls.add(given.members),
    ...ADDED,
  }),
  removeMembers: operationKind({
    takes: { members },
    call: (given) => setCalls.remove(given.members),
    ...REMOVED,
  }),
};

const change = operationRoutes("Sets", "/sets", setOperations);

export const setRoutes: readonly DataRoute[] = [
  list,
  has,
  change("add", "addMembers", "Add members", "How many were new."),
  change("remove", "removeMembers", "Remove members", "How many existed."),
];

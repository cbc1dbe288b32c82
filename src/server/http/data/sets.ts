/** Sets of distinct members. */
import { z } from "zod";
import { scanElements } from "../../../api/types/key/calls.ts";
import * as setCalls from "../../../api/types/set/calls.ts";
import { ask, read } from "./calls.ts";
import { bytes, bytesOut, cursorOut, jsonOf, PAGING, READING } from "./inputs.ts";
import { ADDED, operationKind, operationRoutes, REMOVED } from "./operation-kind.ts";
import { cursorOf, fromCursor } from "./pages.ts";
import { type DataRoute, route } from "./route.ts";

const members = z.array(bytes).min(1);

const list = route(
  {
    method: "GET",
    path: "/sets/{key}",
    id: "listMembers",
    group: "Sets",
    summary: "List the members of a set",
    description: "A set that does not exist has no members. A null cursor marks the end.",
    query: { ...READING, ...PAGING },
    body: "none",
    answers: {
      200: {
        description: "A page of members.",
        schema: z.strictObject({ members: z.array(bytesOut), cursor: cursorOut }),
      },
    },
  },
  async (request) => {
    const { cursor, limit } = request.query;
    const page = await ask(read, request, scanElements(".sscan", fromCursor(cursor), limit));
    return { body: { members: page.elements.map(jsonOf), cursor: cursorOf(page.next) } };
  },
);

const has = route(
  {
    method: "GET",
    path: "/sets/{key}/members/{member}",
    id: "hasMember",
    group: "Sets",
    summary: "Check whether a set has a member",
    query: READING,
    body: "none",
    answers: {
      200: {
        description: "Whether the set has the member.",
        schema: z.strictObject({ member: z.boolean() }),
      },
    },
  },
  async (request) => {
    const member = await ask(read, request, setCalls.has(request.element("member")));
    return { body: { member } };
  },
);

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

/** Directory routes for the clients and operators of a service. */
import { z } from "zod";
import * as directoryCalls from "../../../../api/types/directory/calls.ts";
import { BATCH } from "../../../../api/types/directory/limits.ts";
import { ask, block, read } from "../calls.ts";
import { bounded, bytesOut, cursorOut, duration, PAGING, READING, span, text } from "../inputs.ts";
import { describedPage, LISTING } from "../keys.ts";
import { confirmingHolders } from "../objects/holders.ts";
import { answering, route } from "../route.ts";
import { optionalBody } from "../actions.ts";
import { action, FOLLOWING, group } from "./define.ts";
import { dueIn, info, placement, placements, serial, server, serverInfo, settings } from "./schemas.ts";

const reads = [
  route("GET /directories", {
    id: "listDirectories",
    group,
    summary: "List directories with their servers",
    description: "Pages can be short or empty: only a null cursor marks the end.",
    query: LISTING,
    answers: answering("A page of directories.", {
      directories: z.array(info.extend({ key: bytesOut })),
      cursor: cursorOut,
    }),
    async run(request) {
      const { described, cursor } = await describedPage(request, "directory", (key) =>
        ask(read, { ...request, key }, directoryCalls.info()),
      );
      return { body: { directories: described, cursor } };
    },
  }),
  route("GET /directories/{key}", {
    id: "getDirectory",
    group,
    summary: "Get the servers, counts and settings of a directory",
    query: READING,
    answers: { 200: { description: "One that does not exist is empty.", schema: info } },
    run: async (request) => ({ body: await ask(read, request, directoryCalls.info()) }),
  }),
  route("GET /directories/{key}/keys", {
    id: "listDirectoryKeys",
    group,
    summary: "List keys with their owners",
    query: { ...READING, ...PAGING, server: text.optional().describe("Only the keys of this one.") },
    answers: answering(`Up to ${BATCH} keys, server by server.`, {
      keys: z.array(placement),
      cursor: cursorOut,
    }),
    async run(request) {
      const { query } = request;
      const call = directoryCalls.keys({
        server: query.server,
        after: query.cursor,
        count: Math.min(BATCH, query.limit),
      });
      return { body: await ask(read, request, call) };
    },
  }),
  route("GET /directories/{key}/owners", {
    id: "getDirectoryOwners",
    group,
    summary: "Get the owners of a key without assigning one",
    query: { ...READING, of: text.describe("The key.") },
    answers: { 200: { description: "`owners` may be empty.", schema: placement } },
    async run(request) {
      const { keys } = await ask(read, request, directoryCalls.owners([request.query.of]));
      return { body: await confirmingHolders(request.incoming)(keys[0]!) };
    },
  }),
  route("GET /directories/{key}/changes", {
    id: "getDirectoryChanges",
    group,
    summary: "Get, or wait for, what keeps a cache of look-ups current",
    description: "Begin with the `version` of a look-up as the cursor.",
    query: FOLLOWING,
    answers: {
      200: {
        description: "The keys whose owners have changed, as they are at `version`.",
        schema: placements.extend({
          cursor: serial,
          reset: z.boolean().describe("The cursor is too old: drop what is older than `version`."),
          servers: z.array(server).nullable().describe("All of them, if they have changed."),
          dueIn,
        }),
      },
    },
    run: async (request) => ({
      body: await ask(block, request, directoryCalls.changes(request.query.cursor, request.query.wait)),
    }),
  }),
];

const switching = <Verb extends "drain" | "resume">(
  verb: Verb,
  call: typeof directoryCalls.drain,
  summary: string,
) =>
  action(verb, {
    id: `${verb}DirectoryServer`,
    summary,
    body: z.strictObject({ server: text }),
    call: (body) => call(body.server),
    answer: ["The server as it is now.", serverInfo],
  });

const UNDER_WAY = ["The key as it is now: `moving` until its owners have released it.", placement] as const;

export const directoryRoutes = [
  ...reads,
  action("lookup", {
    id: "lookUpDirectoryKeys",
    summary: "Get the owners of keys, and give one to each that has none",
    body: z.strictObject({ keys: bounded(BATCH, z.array(text)) }),
    call: ({ keys }) => directoryCalls.lookup(keys),
    answer: ["`owners` is empty only if no server is up.", placements],
  }),
  action("report", {
    id: "reportDirectoryServer",
    summary: "Say that a client cannot reach a server",
    body: z.strictObject({
      server: text,
      reporter: text.describe("Names the client, which counts once."),
      zone: text.optional(),
      reached: z.boolean().optional().describe("Takes the report back."),
    }),
    call: (body) => directoryCalls.report(body.server, body.reporter, body),
    answer: ["Null if the server has left.", z.strictObject({ server: serverInfo.nullable() })],
    result: (reported) => ({ server: reported }),
  }),
  action("move", {
    id: "moveDirectoryKey",
    summary: "Start moving a key to another server",
    body: z.strictObject({ key: text, to: text.optional().describe("Default: any other.") }),
    call: ({ key, to }) => directoryCalls.move(key, to),
    answer: UNDER_WAY,
  }),
  action("share", {
    id: "shareDirectoryKey",
    summary: "Give a key that is only read several owners, or one again",
    body: z.strictObject({ key: text, owners: z.int() }),
    call: ({ key, owners }) => directoryCalls.share(key, owners),
    answer: UNDER_WAY,
  }),
  switching("drain", directoryCalls.drain, "Make a server hand over all its keys"),
  switching("resume", directoryCalls.resume, "Let a drained or shunned server take keys again"),
  action("rebalance", {
    id: "rebalanceDirectory",
    summary: "Start evening out the load",
    body: optionalBody({
      budget: z.int().optional().describe("The most keys to move. Default: by `churn`."),
    }),
    call: ({ budget }) => directoryCalls.rebalance(budget),
    answer: ["How many keys are to move: none while others are moving.", z.strictObject({ moves: z.int() })],
    result: (moves) => ({ moves }),
  }),
  action("configure", {
    id: "configureDirectory",
    summary: "Change how a directory rebalances and weighs reports",
    body: settings.extend({ rebalanceEvery: span, shunFor: duration }).partial(),
    call: directoryCalls.configure,
    answer: ["All settings.", settings],
  }),
];

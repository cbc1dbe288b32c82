/** Directory routes for the servers of a service: leases, and the keys that they gain and lose. */
import { z } from "zod";
import * as directoryCalls from "../../../../api/types/directory/calls.ts";
import { BATCH, MAX_BACKLOG, MAX_HOT_KEYS } from "../../../../api/types/directory/limits.ts";
import { ask, block } from "../calls.ts";
import { bounded, bytesOut, duration, jsonOf, text } from "../inputs.ts";
import { bytes } from "../../../schemas/fields.ts";
import { answering, type DataRoute, route } from "../route.ts";
import { action, FOLLOWING, group, serialInQuery } from "./define.ts";
import { dueIn, lease, serial, status } from "./schemas.ts";

const FENCED = "Fails with 409 `fenced` once the lease has ended: drop all keys and join again.";

const load = z.number().optional().describe("In any unit that all servers share.");

const order = z.strictObject({
  action: z.enum(["acquire", "release"]),
  key: z.string(),
  token: serial,
  owners: z.int().describe("More than 1: the key is shared, and only read."),
  state: bytesOut.nullable(),
});

const orders = route("GET /directories/{key}/orders", {
  id: "getDirectoryOrders",
  group,
  summary: "Get, or wait for, the keys that a server is to acquire and release",
  description: `Before using a state, confirm the cursor by a renewal. While the status is not \`up\`, release every key. ${FENCED}`,
  query: { ...FOLLOWING, lease: serialInQuery.describe("From the join.") },
  answers: answering(`Up to ${BATCH} orders.`, { cursor: serial, status, orders: z.array(order), dueIn }),
  async run(request) {
    const { query } = request;
    const reply = await ask(block, request, directoryCalls.orders(query.lease, query.cursor, query.wait));
    return {
      body: {
        ...reply,
        orders: reply.orders.map((one) => ({ ...one, state: one.state && jsonOf(one.state) })),
      },
    };
  },
});

const release = z.strictObject({
  token: serial,
  state: bytes.optional(),
  forget: z.boolean().default(false).describe("The key gets no owner until it is looked up again."),
  failed: z.boolean().default(false).describe("The server could not take the key up."),
  keep: z
    .boolean()
    .default(false)
    .describe("The state cannot be handed over: the key returns to this server."),
  lost: z.boolean().default(false).describe("The state cannot be handed over: the key counts as orphaned."),
});

export const directoryServerRoutes: readonly DataRoute[] = [
  action("join", {
    id: "joinDirectory",
    summary: "Register a server",
    body: z.strictObject({
      url: text,
      name: text.optional().describe("Default: the URL. It replaces a server of the same name."),
      zone: text.optional(),
      weight: z.number().optional().describe("Default 1."),
      load,
      ttl: duration.optional().describe("Of its lease. Default 5s."),
      handover: duration.optional().describe("The time that it has to release a key. Default 5s."),
      shares: z.boolean().optional().describe("It allows keys with several owners."),
      instance: text.optional().describe("Unique to the process: a repeated request answers the same lease."),
      lost: serial.optional().describe("The lease that this instance has given up on."),
      resume: z.boolean().optional().describe("Keeps the keys of that lease that have had no other owner."),
    }),
    call: directoryCalls.join,
    answer: ["The lease for all its keys.", lease],
  }),
  action("renew", {
    id: "renewDirectoryLease",
    summary: "Extend a server's lease",
    description: FENCED,
    body: z.strictObject({
      lease: serial,
      seen: serial.optional().describe("The cursor up to which it has its orders."),
      load,
      hot: bounded(MAX_HOT_KEYS, z.array(z.strictObject({ token: serial, fraction: z.number() })))
        .optional()
        .describe("Its busiest keys, each with its fraction of the load."),
      drain: z.boolean().optional().describe("It wants no more keys."),
    }),
    call: ({ hot, ...rest }) =>
      directoryCalls.renew({ ...rest, hot: hot?.map(({ token, fraction }) => [token, fraction]) }),
    answer: ["`ttl` shrinks while the server keeps a key beyond its time for a handover.", lease],
  }),
  orders,
  action("release", {
    id: "releaseDirectoryKeys",
    summary: "Hand keys over with their state",
    description: FENCED,
    body: z.strictObject({ lease: serial, keys: bounded(BATCH, z.array(release).min(1)) }),
    call: (body) => directoryCalls.release(body.lease, body.keys),
    answer: [
      "How many of them the server still had.",
      z.strictObject({
        released: z.int(),
        backlog: z
          .int()
          .describe(`The most unconfirmed orders of any server: slow a drain down above ${MAX_BACKLOG}.`),
      }),
    ],
  }),
  action("leave", {
    id: "leaveDirectory",
    summary: "End the lease of a server that has stopped serving",
    body: z.strictObject({ lease: serial }),
    call: (body) => directoryCalls.leave(body.lease),
    answer: ["False if it had ended already.", z.strictObject({ left: z.boolean() })],
    result: (left) => ({ left }),
  }),
];

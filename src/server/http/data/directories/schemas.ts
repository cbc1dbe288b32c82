/** The values of `api/types/directory/replies.ts`, for OpenAPI. */
import { z } from "zod";
import { SERVER_STATUSES, TOTALS } from "../../../../api/types/directory/limits.ts";
import { counts } from "../inputs.ts";

export const status = z.enum(SERVER_STATUSES);
export const serial = z.int().min(0);
export const dueIn = z.int().describe("Milliseconds until a write may find that a lease has ended.");

const ENDPOINT = { name: z.string(), url: z.string(), zone: z.string(), lease: serial };

export const placement = z.strictObject({
  key: z.string(),
  owners: z.array(
    z.strictObject({ ...ENDPOINT, token: serial.describe("The fencing token."), shared: z.boolean() }),
  ),
  moving: z.boolean().describe("An owner has been told to hand it over."),
  holder: z
    .string()
    .optional()
    .describe("For a served object without an entry: the busy server that owns it all the same."),
});

export const placements = z.strictObject({ version: serial, keys: z.array(placement) });

export const server = z.strictObject({ ...ENDPOINT, weight: z.number(), status });

export const serverInfo = server.extend({
  keys: z.int(),
  implicit: z
    .int()
    .optional()
    .describe("For a busy server of objects: how many of its `keys` have no entry, and so are not listed."),
  load: z.number(),
  ttl: z.int().describe("Milliseconds that are left of its lease."),
  suspicion: z.number().describe("The weight of the reports against it."),
});

export const lease = z.strictObject({
  lease: serial,
  ttl: z.int().describe("Milliseconds for which it holds, counted from when the request was sent."),
  latest: serial.describe("The cursor of the server's last order."),
});

export const settings = z.strictObject({
  rebalanceEvery: z.int().describe("Milliseconds between automatic rebalancings; 0: never."),
  churn: z.number().describe("The fraction of all keys that one rebalancing may move."),
  tolerance: z.number().describe("Nothing moves while every server is within this fraction of its share."),
  shunAt: z.number().describe("The weight of reports at which a server is shunned; 0: never."),
  shunFor: z.int().describe("Milliseconds for which a report counts, and a server stays shunned."),
});

export const info = z.strictObject({
  version: serial.describe("0 if the directory does not exist."),
  keys: z.int(),
  moving: z.int().describe("Keys that a move or a rebalancing has yet to bring to their next owner."),
  parked: z.int().describe("States that wait for a server to come up."),
  servers: z.array(serverInfo),
  settings,
  totals: z.strictObject(counts(TOTALS)),
});

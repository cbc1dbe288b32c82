/** Redis commands over HTTP, for the console's command line. */
import type { FastifyInstance } from "fastify";
import { z } from "zod";
import { Failure } from "../../../core/reply.ts";
import { splitLine } from "../../../core/text/split-line.ts";
import type { Args } from "../../../data/engine/contract.ts";
import { fullName } from "../../resp/command-facts.ts";
import { commandTable, type RespServer } from "../../resp/server.ts";
import type { Authentication } from "../access/authentication.ts";
import { malformed, problemOf } from "../data/calls.ts";
import { timeout } from "../data/inputs.ts";
import { bytes } from "../../schemas/fields.ts";
import { check, type RouteInfo } from "../data/route.ts";
import { httpProblem, problem } from "../problems.ts";
import { entryOf, manualEntry, manualOf, selectsOtherDatabase } from "./manual.ts";
import { jsonOfReply, replyJson } from "./reply-json.ts";

const PATH = "/v1/commands";
const DEFAULT_TIMEOUT_MS = 10_000;

const query = z.strictObject({ timeout: timeout.optional() });

const body = z.strictObject({
  command: z
    .union([z.string(), z.array(bytes)])
    .meta({ description: "A line as in redis-cli, or its words." }),
  confirmed: z.boolean().default(false).meta({ description: "Run it although it has a warning." }),
});

export const COMMAND_ROUTES: readonly RouteInfo[] = [
  {
    method: "GET",
    path: PATH,
    id: "listCommands",
    group: "Browsing",
    summary: "The Redis commands, with their syntax",
    answers: { 200: { description: "By name.", schema: z.array(manualEntry) } },
  },
  {
    method: "POST",
    path: PATH,
    id: "runCommand",
    group: "Browsing",
    summary: "Run one Redis command",
    description:
      "As on a new connection of the caller to the Redis port. It may take 10s unless `timeout` says otherwise; the reply is " +
      "cut after 2,000 elements or 256 KiB. " +
      "The command still runs in full. A timeout or a disconnect cancels blocking commands and `KEYS`; " +
      "others may still take effect. The body may have 64 KiB. Commands that need a lasting connection are " +
      "refused: `MULTI`, `WATCH`, `SUBSCRIBE`, `MONITOR`, `AUTH`, `SELECT` and connection settings.",
    query,
    body,
    answers: {
      200: {
        description: "Its reply, also if that says that its arguments are wrong.",
        schema: z.strictObject({ reply: replyJson, cut: z.boolean() }),
      },
      428: { description: "It is dangerous and was not `confirmed`; the message says why.", schema: null },
    },
  },
];

export interface CommandOptions {
  /** The Redis endpoint, once it is open. */
  readonly resp?: () => Pick<RespServer, "run"> | null;
}

function wordsOf(command: string | Args): Args {
  const words = typeof command === "string" ? splitLine(command) : command;
  if (words === null) throw malformed("command", "a quote is not closed, or not followed by a space");
  if (words.length === 0) throw malformed("command", "it is empty");
  return words;
}

export function serveCommands(
  app: FastifyInstance,
  authentication: Authentication,
  { resp }: CommandOptions,
): void {
  const { commands } = commandTable();
  app.get(PATH, async () => manualOf(commands.all));
  app.post(PATH, async (request, reply) => {
    const limit = check(query, request.query, "the query").timeout ?? DEFAULT_TIMEOUT_MS;
    const given = check(body, request.body, "the body");
    // Reject these headers: ignoring them would imply guarantees that do not hold.
    for (const header of ["idempotency-key", "kvorum-fence"])
      if (header in request.headers) throw malformed(header, "this route takes none");
    const words = wordsOf(given.command);
    const command = commands.find(words[0]!, 0, words[0]!.length);
    if (command !== undefined) {
      const { name, effect, warning } = entryOf(command, fullName(command, words.slice(1)));
      if (effect === "connection" || selectsOtherDatabase(name, words))
        throw problem("bad-request", `${name} needs a connection that lasts: use redis-cli or kvorum shell.`);
      if (effect === "write") authentication.demandUnlocked(request);
      if (warning !== null && !given.confirmed) throw httpProblem("unconfirmed", { message: warning });
    }
    const endpoint = resp?.() ?? null;
    if (endpoint === null) throw problem("contradiction", "The Redis port of this node is not open.");
    const stop = new AbortController();
    const timer = setTimeout(() => stop.abort(), limit);
    reply.raw.once("close", () => stop.abort());
    const { principal, address } = authentication.callerOf(request);
    const [answer] = await endpoint
      .run({ commands: [words], principal: principal(), address, signal: stop.signal })
      .finally(() => clearTimeout(timer));
    if (answer instanceof Failure && answer.code !== null) throw problemOf(answer);
    return jsonOfReply(answer!);
  });
}

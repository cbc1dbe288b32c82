/** The route that calls a method of a served object. */
import { isUtf8 } from "node:buffer";
import { z } from "zod";
import { type Answer, textOf } from "../../../../api/objects/messages.ts";
import { allowMethodIn, publishedOf } from "../../../../api/objects/published.ts";
import { keyOfUser, SIGNATURES_KEY } from "../../../../api/objects/served.ts";
import { CLOSE, interruption, MIN_PULL_TIMEOUT_MS, pullBytes } from "../../../../api/objects/streams.ts";
import * as hashCalls from "../../../../api/types/hash/calls.ts";
import { binaryString } from "../../../../core/bytes.ts";
import { KvorumError } from "../../../../core/errors.ts";
import type { NodeRequest } from "../../../../node/network/call-relay/node-caller.ts";
import { parseTraceparent } from "../../../tracing/span.ts";
import { block } from "../../event-stream.ts";
import { HttpProblem } from "../../problems.ts";
import { idempotencyOf, malformed, timeoutOf } from "../calls.ts";
import { COMMON, text } from "../inputs.ts";
import { answering, route } from "../route.ts";
import { keysOf, refuseWithoutLog } from "./keyspace.ts";
import {
  decoded,
  errorRecord,
  OwnerRequests,
  parsed,
  problemOf,
  resultBody,
  resultOf,
  thrown,
} from "./owner.ts";

const DEFAULT_TIMEOUT_MS = 10_000;
const MAX_NAME_BYTES = 512;
const MAX_VISITOR_LENGTH = 16_384;

const methodError = z.strictObject({
  error: z.strictObject({
    code: z.string(),
    message: z.string(),
    hint: z.string(),
    definite: z.boolean(),
    thrown: thrown.optional().describe("With `method-threw`: the name and the code of the method's error."),
  }),
});

function objectName(name: Uint8Array): string {
  if (name.length === 0 || name.length > MAX_NAME_BYTES || name.includes(0) || !isUtf8(name))
    throw malformed("name", `expected 1 to ${MAX_NAME_BYTES} bytes of UTF-8, without NUL`);
  return Buffer.from(name).toString();
}

function encoded(name: string, value: unknown): string {
  try {
    return JSON.stringify(value);
  } catch (error) {
    throw error instanceof RangeError ? malformed(name, "nested too deeply") : error;
  }
}

const visitor = z
  .looseObject({ id: text.min(1).max(256) })
  .describe(
    "The method's `context().caller`. Needs the role `write`. The method that gateways name in `allow` has to agree; " +
      "their other options do not apply.",
  );

async function asVisitor(
  request: Parameters<typeof keysOf>[0],
  given: object,
): Promise<Partial<NodeRequest>> {
  // Whoever names the visitor could pose as anyone, and so needs the role of a gateway.
  request.incoming.demand(request.incoming.keyspace.name, "write");
  const caller = encoded("visitor", given);
  if (caller.length > MAX_VISITOR_LENGTH)
    throw malformed("visitor", `expected at most ${MAX_VISITOR_LENGTH} characters`);
  const entries = await keysOf(request)(SIGNATURES_KEY)(hashCalls.getAll());
  return { caller, allow: allowMethodIn(entries.map(publishedOf)) };
}

export const callRoute = route("POST /objects/{name}/call", {
  id: "callObject",
  group: "Objects",
  summary: "Call a method of a served object",
  description:
    "Needs the role `call`. Values are JSON, with tags such as `$date` and `$map`. The object remembers an " +
    "`Idempotency-Key` for 24 hours, and takes no `Idempotency-Expires`. The default timeout is 10s. " +
    "A method that streams answers with server-sent events: an `item` for each value, and an `end` with `result` or `error`.",
  query: COMMON,
  headers: ["idempotency-key"],
  body: z.strictObject({
    method: text.min(1).max(256),
    args: z.array(z.unknown()).default([]),
    visitor: visitor.optional(),
  }),
  answers: {
    ...answering("The call is committed.", {
      result: z.unknown().optional().describe("Absent if the method returned nothing."),
    }),
    422: { description: "The method threw or was refused, and changed nothing.", schema: methodError },
  },
  async run(request) {
    const { incoming, body } = request;
    refuseWithoutLog(incoming.keyspace);
    if (incoming.headers["idempotency-expires"] !== undefined)
      throw malformed("Idempotency-Expires", "this route takes none: objects remember a key for 24 hours");
    const key = idempotencyOf(incoming)?.key;
    const traceparent = String(incoming.headers["traceparent"]);
    const access = incoming.access();
    // Visitors do not share keys, or one would get the result of another.
    const scope = body.visitor === undefined ? "" : `${JSON.stringify(body.visitor.id)}\n`;
    const call = {
      object: objectName(request.element("name")),
      method: body.method,
      args: Buffer.from(encoded("args", body.args)),
      timeout: timeoutOf(request).timeout ?? DEFAULT_TIMEOUT_MS,
      idempotencyKey: key && keyOfUser(access.user, scope + binaryString(key)),
      traceparent: parseTraceparent(traceparent) === null ? undefined : traceparent,
      ...(body.visitor && (await asVisitor(request, body.visitor))),
    };
    const user = access.in(incoming.keyspace.name, "write") ? null : access.user;
    const owner = new OwnerRequests(incoming, user);
    const outcome = await owner.ask(call);
    const stream = streamOf(outcome);
    if (stream !== undefined) return { events: streamEvents(owner, call, stream) };
    owner.close();
    return { body: resultBody(resultOf(outcome, z.unknown())) };
  },
});

// Reads a method's streamed reply from its server, as server-sent events.

const batch = z.object({
  items: z.array(z.string()),
  end: z.union([z.null(), z.object({ error: errorRecord }), z.object({ result: z.string() })]),
});

const HEARTBEAT = ": waiting\n\n";
const PARTLY_DONE = "What the method changed before it failed is stored.";

/** The id of the stream that this reply opens, if it does. */
const streamOf = (outcome: Answer | KvorumError): string | undefined =>
  outcome instanceof KvorumError || outcome.kind !== "threw"
    ? undefined
    : parsed(textOf(outcome.body), errorRecord)?.stream;

/** Asks for more items only when the last ones are taken. Closes `owner` in the end, which cancels the method. */
async function* streamEvents(
  owner: OwnerRequests,
  { object, method, timeout }: NodeRequest,
  stream: string,
): AsyncGenerator<string, void, undefined> {
  const pull = (from: number): NodeRequest => ({
    kind: "pull",
    object,
    method,
    args: pullBytes(stream, from),
    timeout: Math.max(timeout, MIN_PULL_TIMEOUT_MS),
  });
  try {
    for (let from = 0; ;) {
      let outcome = await owner.ask(pull(from));
      if (outcome instanceof KvorumError)
        outcome = interruption(method, `the node could not read on (${outcome.message})`);
      const { items, end } = resultOf(outcome, batch);
      from += items.length;
      if (items.length > 0)
        yield items.map((item) => block("item", null, decoded(item, z.unknown()))).join("");
      else if (end === null) yield HEARTBEAT;
      if (end === null) continue;
      if ("error" in end) throw problemOf(end.error);
      yield block("end", null, resultBody(decoded(end.result, z.unknown())));
      return;
    }
  } catch (error) {
    if (!(error instanceof HttpProblem)) throw error;
    // A generator is not one transaction, so none of its errors is definite.
    yield block("end", null, { error: { ...error.body.error, hint: PARTLY_DONE, definite: false } });
  } finally {
    owner.close(pull(CLOSE));
  }
}

/**
 * Runs commands for an HTTP request, with the common request options, and converts failures to HTTP problems.
 */
import { createHash } from "node:crypto";
import { z } from "zod";
import { type IdempotencyEnvelope, MAX_IDEMPOTENCY_LIFETIME_MS } from "../../../api/envelope.ts";
import type { WatchedKey } from "../../../api/operation.ts";
import type { Call, KeyedCall } from "../../../api/types/call.ts";
import { invariant } from "../../../core/assert.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { Ack } from "../../../core/replication/machine.ts";
import type { Consistency } from "../../../core/replication/replications.ts";
import { Failure, NullArray, type Reply } from "../../../core/reply.ts";
import type { Args, CommandCall } from "../../../data/engine/contract.ts";
import { callIn } from "../../../data/engine/database-call.ts";
import { commandNamed } from "../../../data/shard/command-table.ts";
import type { CallOptions } from "../../../node/api.ts";
import { type HttpProblem, httpProblem, problem } from "../problems.ts";
import { type Fence, fencesOf } from "./fences.ts";
import { asSentBy14, duration, timeout, WRITING } from "./inputs.ts";
import { type Checked, type Incoming, route } from "./route.ts";
import * as lockCalls from "../../../api/types/lock/calls.ts";

type Request = Checked<{ readonly timeout?: number | undefined }, unknown>;
export type WriteRequest<Body = unknown> = Checked<
  { readonly timeout?: number | undefined; readonly ack?: Ack | undefined },
  Body
>;
type ReadRequest = Checked<
  {
    readonly timeout?: number | undefined;
    readonly consistency?: Consistency | undefined;
    readonly maxStaleness?: number | undefined;
  },
  unknown
>;

const DEFAULT_REMEMBERED_MS = 3_600_000;
const IDEMPOTENCY_KEY = /^[\x21-\x7e]{1,128}$/;

type Argument = Uint8Array | string | number;

/** Lists from a body are passed as arrays: spreading a long one would overflow the stack. */
export function commandCall(name: string, ...args: readonly (Argument | readonly Argument[])[]): CommandCall {
  const spec = commandNamed(name);
  return {
    spec,
    args: args.flat().map((arg) => (arg instanceof Uint8Array ? arg : Buffer.from(String(arg)))),
  };
}

export const commandOf = (key: Uint8Array, call: Call<unknown> | KeyedCall<unknown>): CommandCall => ({
  spec: commandNamed(call.name),
  args: "args" in call ? call.args : [key, ...call.rest],
});

/** Sends a call by `read`, `write` or `block`, and decodes its reply. A `Call` goes to the request's key. */
export async function ask<Asked extends { readonly key: Uint8Array }, R>(
  send: (request: Asked, call: CommandCall) => Promise<Reply>,
  request: Asked,
  call: Call<R> | KeyedCall<R>,
): Promise<R> {
  return call.decode(await send(request, commandOf(request.key, call)));
}

export function read(request: ReadRequest, call: CommandCall): Promise<Reply> {
  const options = readOptions(request);
  return settle((done) => request.incoming.node.execute(callIn(0, call), options, done));
}

export function readShard(request: ReadRequest, group: GroupId, name: string, args: Args): Promise<Reply> {
  const options = readOptions(request);
  return settle((done) => request.incoming.node.executeOn(group, commandCall(name, ...args), options, done));
}

export async function write(request: WriteRequest, call: CommandCall): Promise<Reply> {
  if (request.incoming.headers["kvorum-fence"] !== undefined)
    return succeeded((await transact(request, [call], []))?.[0]);
  return settle((done) => request.incoming.node.execute(callIn(0, call), writeOptions(request), done));
}

/** A long poll: the command waits if its arguments say so, while the caller is there. */
export function block(request: WriteRequest, call: CommandCall): Promise<Reply> {
  const { incoming } = request;
  return settle((done) =>
    incoming.whenGone(incoming.node.block(callIn(0, call), writeOptions(request), done)),
  );
}

/**
 * Returns null, with nothing applied, if a watched key has changed. Failures of single calls appear among the
 * replies, unless a `mode` or a fence makes the transaction all-or-nothing.
 */
export async function transact(
  request: WriteRequest,
  calls: readonly CommandCall[],
  watched: readonly WatchedKey[],
  { fence, ...manner }: Pick<CallOptions, "mode"> & { readonly fence?: Fence | undefined } = {},
): Promise<readonly Reply[] | null> {
  const { incoming } = request;
  const options = { ...writeOptions(request), ...manner };
  const guards = fencesOf(incoming, fence).map(({ key, token }) => commandOf(key, lockCalls.check(token)));
  const reply = await new Promise<Reply>((done) =>
    incoming.node.transaction(
      [...guards, ...calls].map((call) => callIn(0, call)),
      watched.map(({ key, version }) => ({ key, version, database: 0 })),
      options,
      done,
    ),
  );
  if (reply instanceof Failure) {
    const refusal = problemOf(reply);
    throw reply.code === "conflict" ? preconditionFailed(refusal.message) : refusal;
  }
  if (reply instanceof NullArray) return null;
  invariant(Array.isArray(reply), "a transaction answers an array");
  return (reply as readonly Reply[]).slice(guards.length);
}

/** The reply of one call of a transaction. */
export function succeeded(reply: Reply | undefined): Reply {
  invariant(reply !== undefined, "a transaction answers every call");
  if (reply instanceof Failure) throw problemOf(reply);
  return reply;
}

async function settle(run: (done: (reply: Reply) => void) => void): Promise<Reply> {
  return succeeded(await new Promise<Reply>(run));
}

function readOptions(request: ReadRequest): CallOptions {
  const { consistency, maxStaleness } = request.query;
  if (maxStaleness !== undefined && consistency !== "stale")
    throw malformed("maxStaleness", "it needs consistency=stale");
  return {
    ...traceOf(request),
    ...timeoutOf(request),
    ...(consistency === undefined ? {} : { consistency }),
    ...(maxStaleness === undefined ? {} : { maxStaleness }),
  };
}

function writeOptions(request: WriteRequest): CallOptions {
  const envelope = idempotencyOf(request.incoming);
  const { ack } = request.query;
  return {
    keyspace: request.incoming.keyspace.name,
    connection: request.incoming.connection,
    ...traceOf(request),
    ...timeoutOf(request),
    ...(ack === undefined ? {} : { ack }),
    ...(envelope === null ? {} : { envelope }),
  };
}

function traceOf({ incoming }: Request): Pick<CallOptions, "traceparent"> {
  const { traceparent } = incoming.headers;
  return typeof traceparent === "string" ? { traceparent } : {};
}

/** The query parameter goes before the header. */
export function timeoutOf({ incoming, query }: Request): { readonly timeout?: number } {
  if (query.timeout !== undefined) return { timeout: query.timeout };
  const header = incoming.headers["kvorum-timeout"];
  if (header === undefined) return {};
  const result = timeout.safeParse(asSentBy14(header, 4));
  if (result.success) return { timeout: result.data };
  throw malformed("Kvorum-Timeout", result.error.issues[0]!.message);
}

export function idempotencyOf({ headers }: Incoming): IdempotencyEnvelope | null {
  const key = headers["idempotency-key"];
  const expires = headers["idempotency-expires"];
  if (key === undefined) {
    if (expires === undefined) return null;
    throw malformed("Idempotency-Expires", "it needs an Idempotency-Key");
  }
  if (typeof key !== "string" || !IDEMPOTENCY_KEY.test(key))
    throw malformed("Idempotency-Key", "expected 1 to 128 visible ASCII characters");
  const envelope = { kind: "idempotency", key: binaryBytes(key) } as const;
  if (expires === undefined) return { ...envelope, lifetime: DEFAULT_REMEMBERED_MS };
  const { data: lifetime, error } = duration.safeParse(expires);
  if (lifetime === undefined || lifetime > MAX_IDEMPOTENCY_LIFETIME_MS)
    throw malformed("Idempotency-Expires", error?.issues[0]!.message ?? "expected at most 7d");
  return { ...envelope, lifetime };
}

export function withoutIdempotencyKey<R extends Request>(request: R): R {
  const { incoming } = request;
  const headers = { ...incoming.headers, "idempotency-key": undefined, "idempotency-expires": undefined };
  return { ...request, incoming: { ...incoming, headers } };
}

/** An idempotency key stands for one write, so each write of a request that has many gets a key of its own. */
export function partOf<R extends Request>(request: R, part: Uint8Array): R {
  const { incoming } = request;
  const whole = idempotencyOf(incoming)?.key;
  if (whole === undefined) return request;
  const key = createHash("sha256")
    .update(whole)
    .update(" ")
    .update(part)
    .digest()
    .toString("base64url", 0, 16);
  return { ...request, incoming: { ...incoming, headers: { ...incoming.headers, "idempotency-key": key } } };
}

export function malformed(where: string, message: string): HttpProblem {
  return problem("bad-request", `Malformed: ${where}: ${message}.`);
}

export function preconditionFailed(message: string): HttpProblem {
  return httpProblem("precondition-failed", { message });
}

export function noSuchKey(): HttpProblem {
  return httpProblem("no-such-key");
}

/** Strips the RESP prefix from an error message. `problem` strips the certainty and the hint. */
export function problemOf({ message, code }: Failure): HttpProblem {
  const [prefix, ...words] = message.split(" ");
  const text = words.join(" ");
  if (code === null) return problem(prefix === "WRONGTYPE" ? "wrong-type" : "bad-request", `${text}.`);
  return problem(code, text);
}

// Describes a kind of operation that batches and transactions can contain (`operations.ts`).

export interface OperationKind<
  Takes extends z.ZodRawShape = z.ZodRawShape,
  Gives extends z.ZodType = z.ZodType,
  Given = unknown,
  R = unknown,
> {
  /** Its fields besides `op`, `keyspace` and `key`. */
  readonly takes: Takes;
  /** Must be deterministic, or a retry with the same `Idempotency-Key` would not be recognised. */
  call(given: Given, key: Uint8Array): Call<R> | KeyedCall<R>;
  readonly gives: Gives;
  result(decoded: R): z.infer<Gives>;
}

/** Type-checks the functions against the schemas. */
export const operationKind = <Takes extends z.ZodRawShape, Gives extends z.ZodType, R>(
  kind: OperationKind<Takes, Gives, z.infer<z.ZodObject<Takes>>, R>,
): OperationKind<z.ZodRawShape, Gives> => kind;

/** Makes routes that do one operation each, whose fields are the body. */
export const operationRoutes =
  <Base extends string, Kinds extends Record<keyof Kinds, OperationKind>>(
    group: string,
    base: Base,
    kinds: Kinds,
  ) =>
  <Verb extends string, Id extends keyof Kinds & string>(
    verb: Verb,
    id: Id,
    summary: string,
    description: string,
  ) => {
    const kind: OperationKind = kinds[id];
    const schema: Kinds[Id]["gives"] = kinds[id].gives;
    return route(`POST ${base}/{key}/${verb}`, {
      id,
      group,
      summary,
      query: WRITING,
      headers: ["idempotency-key", "kvorum-fence"],
      body: z.strictObject(kind.takes),
      answers: { 200: { description, schema } },
      run: async (request) => ({
        body: kind.result(await ask(write, request, kind.call(request.body, request.key))),
      }),
    });
  };

export const REMOVED = {
  gives: z.strictObject({ removed: z.int() }),
  result: (removed: number) => ({ removed }),
};

export const ADDED = {
  gives: z.strictObject({ added: z.int() }),
  result: (added: number) => ({ added }),
};

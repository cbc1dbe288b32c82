/** Sends requests to the owner of a served object, and turns its answers into JSON or a problem. */
import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { type Answer, textOf } from "../../../../api/objects/messages.ts";
import { orNull } from "../../../../core/caught.ts";
import { ERRORS, type ErrorCode, KvorumError } from "../../../../core/errors.ts";
import { NodeCaller, type NodeRequest } from "../../../../node/network/call-relay/node-caller.ts";
import { refusal } from "../../errors.ts";
import { HttpProblem, problem } from "../../problems.ts";
import type { Incoming } from "../route.ts";

export const thrown = z.object({
  name: z.string(),
  code: z.union([z.string(), z.number()]).optional(),
  stored: z.boolean().optional(),
});

/** Leaves out the stack that a record may have. */
export const errorRecord = thrown.extend({
  message: z.string(),
  refused: z.boolean().optional(),
  isIndefinite: z.boolean().optional(),
  /** Not an error: the method streams, and this is the stream's id. */
  stream: z.string().optional(),
});

/** A space marks the base64 of a Buffer, and strict decoders would refuse it. */
const BUFFER_MARK = /(?<=\{"\$bytes":") (?=[A-Za-z0-9+/=]*"\})/g;

export const withPlainBytes = (text: string): string => text.replace(BUFFER_MARK, "");

/** Undefined if the text is not JSON of this shape. */
export function parsed<T>(text: string, schema: z.ZodType<T>): T | undefined {
  return orNull(SyntaxError, () => schema.safeParse(JSON.parse(text)))?.data;
}

/** For a text from the owner. */
export function decoded<T>(text: string, schema: z.ZodType<T>): T {
  const value = parsed(withPlainBytes(text), schema);
  if (value === undefined) throw problem("unknown", "The answer of the object's server cannot be read.");
  return value;
}

export function problemOf(record: z.infer<typeof errorRecord>): HttpProblem {
  const { name, code, message, refused, stored, isIndefinite } = record;
  const isOwn = refused === true && Object.hasOwn(ERRORS, code ?? "");
  const { status, body } = isOwn ? problem(code as ErrorCode, message) : refusal("method-threw", { message });
  const definite = body.error.definite && isIndefinite !== true;
  const error = { ...body.error, definite, ...(!isOwn && { thrown: { name, code, stored } }) };
  return new HttpProblem({ status, body: { error } });
}

/** Throws an `HttpProblem` unless the request has a result. */
export function resultOf<T>(outcome: Answer | KvorumError, result: z.ZodType<T>): T {
  if (outcome instanceof KvorumError) throw problem(outcome.code, outcome.message, outcome.hint);
  const text = textOf(outcome.body);
  if (outcome.kind === "threw") throw problemOf(decoded(text, errorRecord));
  return decoded(text, result);
}

/** The body for what a method has returned. */
export const resultBody = (result: unknown): object =>
  isDeepStrictEqual(result, { $undefined: null }) ? {} : { result };

/** The requests that one HTTP request makes, one at a time. */
export class OwnerRequests {
  readonly #caller: NodeCaller;
  #stoppedBy: KvorumError | null = null;
  #isClosed = false;

  /** `user`: as `NodeCaller` takes it. */
  constructor(incoming: Incoming, user: string | null) {
    this.#caller = new NodeCaller(incoming.node.relay, incoming.keyspace.name, user);
    // Only if the node stops is anybody left to read this.
    incoming.whenGone(() => {
      if (this.#isClosed) return;
      this.#stoppedBy = new KvorumError("closing", "The node is shutting down.");
      this.#caller.abort(this.#stoppedBy);
    });
  }

  ask(request: NodeRequest): Promise<Answer | KvorumError> {
    return new Promise((done) =>
      this.#stoppedBy === null ? this.#caller.send(request, done) : done(this.#stoppedBy),
    );
  }

  /** Must be called in the end. `last` is sent even if the client has left, and nobody waits for its answer. */
  close(last?: NodeRequest): void {
    this.#isClosed = true;
    if (last === undefined) this.#caller.close();
    else this.#caller.send(last, () => this.#caller.close());
  }
}

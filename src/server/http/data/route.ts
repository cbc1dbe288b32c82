/**
 * Defines a route of the data API: its input, responses and handler. Requests are validated against the same
 * schemas from which `openapi.ts` documents the route.
 */
import type { IncomingHttpHeaders } from "node:http";
import { z } from "zod";
import type { KeyspaceInfo, KeyspaceSpec } from "../../../api/keyspaces.ts";
import { binaryString } from "../../../core/bytes.ts";
import { hasRevisions } from "../../../core/replication/replications.ts";
import type { KvorumNode } from "../../../node/api.ts";
import type { Access } from "../../security/access.ts";
import { type HttpProblem, problem } from "../problems.ts";
import { issuesOf } from "../../schemas/issues.ts";
import type { Addressing } from "./address.ts";
import type { COMMON } from "./inputs.ts";

/** Request headers that only some routes take. */
export type HeaderName = "if-match" | "if-none-match" | "idempotency-key" | "kvorum-fence" | "last-event-id";

export interface Answer {
  /** Default 200. */
  readonly status?: number;
  readonly headers?: Readonly<Record<string, string>>;
  /** Bytes are sent as they are, everything else as JSON; undefined: nothing. */
  readonly body?: unknown;
  /** Server-sent events in place of all the above. */
  readonly events?: AsyncIterable<string>;
}

interface AnswerInfo {
  readonly description: string;
  /** "bytes": a value as it was stored. Null: no body. */
  readonly schema: z.ZodType | "bytes" | null;
  /** The media type of a body that is neither bytes nor JSON. */
  readonly type?: string;
}

export interface Incoming {
  readonly node: KvorumNode;
  /** The one in the path; where that names none, the default one. */
  readonly keyspace: KeyspaceInfo;
  readonly addressing: Addressing;
  readonly params: Readonly<Record<string, string>>;
  readonly query: unknown;
  readonly headers: IncomingHttpHeaders;
  /** The same for requests that are pipelined. */
  readonly connection: object;
  /** A Buffer for routes that take bytes, parsed JSON for those that take JSON. */
  readonly body: unknown;
  /** Calls back when the caller has left or the node stops; possibly also after the answer. */
  whenGone(gone: () => void): void;
  /** Who calls, with which roles. */
  access(): Access;
  /** For keyspaces that a body or a header names. Throws unless the caller has the role there. */
  demand(keyspace: string, role: "read" | "write"): void;
  /** Throws if there is no such keyspace. */
  addressingOf(keyspace: string): Addressing;
}

type Method = "GET" | "PUT" | "POST" | "DELETE";
type Answers = Readonly<Record<number, AnswerInfo>>;

export interface RouteInfo {
  readonly method: Method;
  /** With parameters in braces. Those of `DATA_ROUTES` are below /v1/keyspaces/{keyspace}. */
  readonly path: string;
  /** `operationId` of OpenAPI. */
  readonly id: string;
  readonly group: string;
  readonly summary: string;
  readonly description?: string;
  /** Default: it takes no parameters. */
  readonly query?: z.ZodObject;
  readonly headers?: readonly HeaderName[];
  /** Default: it takes no body. */
  readonly body?: "bytes" | z.ZodType;
  readonly answers: Answers;
}

type RouteName = `${Method} ${string}`;

export interface DataRoute<
  Name extends RouteName = RouteName,
  A extends Answers = Answers,
> extends RouteInfo {
  /** Method and path, such as "GET /queues/{key}". */
  readonly name: Name;
  readonly answers: A;
  handle(incoming: Incoming): Promise<Answer>;
}

type BodyIn<A> = A extends { readonly 200: { readonly schema: infer S extends z.ZodType } }
  ? z.infer<S>
  : never;

/** The body with which each of these routes answers 200, by its name. */
export type AnswersOf<Route extends DataRoute> = { [R in Route as R["name"]]: BodyIn<R["answers"]> };

/** The `answers` of a route whose only documented response is a JSON object. */
export const answering = <Shape extends z.ZodRawShape>(description: string, shape: Shape) => ({
  200: { description, schema: z.strictObject(shape) },
});

/** The validated input of a handler. Keys are in their internal form (`address.ts`). */
export interface Checked<Q, B> {
  readonly incoming: Incoming;
  readonly query: Q;
  readonly body: B;
  /** The parameter `key` of the path. */
  readonly key: Uint8Array;
  /** Another parameter of the path, as bytes. */
  readonly element: (name: string) => Uint8Array;
  /** Converts a key from a body or a query to its internal form. */
  readonly keyOf: (key: Uint8Array) => Uint8Array;
}

type BodyOf<B> = B extends z.ZodType ? z.infer<B> : B extends "bytes" ? Uint8Array : undefined;

interface Definition<Q extends z.ZodRawShape, B, A> extends Pick<
  RouteInfo,
  "id" | "group" | "summary" | "description" | "headers"
> {
  readonly query: Q;
  readonly body?: B;
  readonly answers: A;
  /** Called with the input once it has passed the schemas. */
  readonly run: (checked: Checked<z.infer<z.ZodObject<Q>>, BodyOf<B>>) => Promise<Answer>;
}

export function route<
  Name extends RouteName,
  Q extends typeof COMMON & z.ZodRawShape,
  A extends Answers,
  B extends "bytes" | z.ZodType = never,
>(name: Name, { run, ...definition }: Definition<Q, B, A>): DataRoute<Name, A> {
  const [method, path] = name.split(" ") as [Method, string];
  const query = z.strictObject(definition.query);
  const { body, headers = [] } = definition;
  const refusesFence = method !== "GET" && !headers.includes("kvorum-fence");
  return {
    ...definition,
    name,
    method,
    path,
    query,
    async handle(incoming) {
      const { params, addressing } = incoming;
      // Ignoring the fence would allow a write that the caller wants rejected.
      if (refusesFence && incoming.headers["kvorum-fence"] !== undefined)
        throw problem("bad-request", "Malformed: Kvorum-Fence: this route takes none.");
      const checkedQuery = check(query, incoming.query, "the query");
      const encoding = (checkedQuery as { keyEncoding: "utf8" | "base64url" }).keyEncoding;
      const checkedBody = typeof body === "object" ? check(body, incoming.body, "the body") : incoming.body;
      const element = (name: string): Uint8Array => decodeName(params[name]!, name, encoding);
      const keyOf = (key: Uint8Array): Uint8Array => insideOrRefuse(addressing, key);
      return run({
        incoming,
        query: checkedQuery,
        body: checkedBody as BodyOf<B>,
        key: params["key"] === undefined ? NO_KEY : keyOf(element("key")),
        element,
        keyOf,
      });
    },
  };
}

const NO_KEY = new Uint8Array(0);

/** Throws an `HttpProblem` that names what does not fit. */
export function check<S extends z.ZodType>(schema: S, value: unknown, what: string): z.infer<S> {
  const result = schema.safeParse(value);
  if (result.success) return result.data;
  if (value === undefined) throw problem("bad-request", `Malformed: ${what} is empty.`);
  throw problem("bad-request", `Malformed: ${issuesOf(result.error, what)}.`);
}

export function decodeName(text: string, name: string, encoding: "utf8" | "base64url"): Uint8Array {
  if (text === "") throw nameless();
  if (encoding === "utf8") return Buffer.from(text, "utf8");
  if (/^[A-Za-z0-9_-]*={0,2}$/.test(text)) return Buffer.from(text, "base64url");
  throw problem("bad-request", `Malformed: ${name}: "${text}" is not base64url.`);
}

/**
 * The error for a path with a trailing or doubled slash. Clients normalize `/keys/.` and `/maps/m/fields/..`
 * to that, so it must not be treated as a request for the listing.
 */
export const nameless = (): HttpProblem =>
  problem(
    "bad-request",
    'A name is missing in the path. To list, leave out the slash at the end. Names that URLs cannot hold are given in base64url, with keyEncoding=base64url: "." is Lg, ".." is Li4, the empty one is =.',
  );

/**
 * The internal form of a transaction's key. A caller who may not read the keyspace does not learn whether it
 * exists.
 */
export function keyIn(
  incoming: Incoming,
  { keyspace, key }: { readonly keyspace: string; readonly key: Uint8Array },
): Uint8Array {
  incoming.demand(keyspace, "read");
  const inside = insideOrRefuse(incoming.addressingOf(keyspace), key);
  refuseUnordered(incoming.node.keyspaceSpec(inside, 0)!);
  return inside;
}

export function refuseUnordered({ name, replication }: KeyspaceSpec): void {
  if (hasRevisions(replication)) return;
  throw problem(
    "contradiction",
    `'${name}' is a ${replication} keyspace: its keys have no common order, so it has no transactions and no fences.`,
  );
}

function insideOrRefuse(addressing: Addressing, key: Uint8Array): Uint8Array {
  const inside = addressing.inside(key);
  if (inside !== null) return inside;
  const owner = addressing.owner(key)!;
  throw problem(
    "bad-request",
    `A key that begins with "${owner}:" belongs to the keyspace ${owner}: use /v1/keyspaces/${owner} and the key "${binaryString(key.subarray(owner.length + 1, owner.length + 41))}".`,
  );
}

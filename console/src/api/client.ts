/** Calls to the node that served this page, typed by its OpenAPI document. */
import type { Routes } from "../../../dist/.http-api.d.ts";
import { inPlainWords } from "./plain-words.ts";

export type Route = keyof Routes;
/** The routes that change nothing but the session. Pages reach all others through `Send`. */
export type ReadRoute =
  | Extract<Route, `GET ${string}` | `${string} /v1/console/${string}`>
  | "POST /v1/dev/probes";
export type Input<R extends Route> = Routes[R]["input"];
export type Output<R extends Route> = Routes[R]["output"];
/** The input, which can be left out if it requires nothing, and one more optional argument. */
export type Arguments<R extends Route, Last> =
  object extends Input<R> ? [input?: Input<R>, last?: Last] : [input: Input<R>, last?: Last];

interface Problem {
  readonly code: string;
  readonly message: string;
  readonly hint: string;
  /** True: the request had no effect and never will. */
  readonly definite: boolean;
}

/** An error of docs/reference/errors.md, or `unreachable`. */
export class ApiError extends Error {
  readonly status: number;
  readonly code: string;
  readonly hint: string;
  readonly definite: boolean;

  constructor(status: number, { code, message, hint, definite }: Problem) {
    super(message);
    this.status = status;
    this.code = code;
    this.hint = hint;
    this.definite = definite;
  }
}

export const hasCode = (error: unknown, ...codes: readonly string[]): boolean =>
  error instanceof ApiError && codes.includes(error.code);

/** Whether the same request may succeed later. */
export const isPassing = (error: unknown): boolean =>
  error instanceof ApiError && (error.code === "unreachable" || error.status === 429 || error.status >= 500);

export const unreachable = (status = 0): ApiError =>
  new ApiError(status, {
    code: "unreachable",
    message: "The node does not answer.",
    hint: "Wait for it to return, or open the console of another node.",
    definite: false,
  });

/** Keyed by path, since one proxy may serve several nodes. Not a cookie, so other pages cannot send it. */
const TOKEN = `kvorum-session:${location.pathname}`;

export function setToken(token: string): void {
  sessionStorage.setItem(TOKEN, token);
}

/** Nobody else has the token, so this ends the tab's login even while the node is down. */
export function forgetLogin(): void {
  sessionStorage.clear();
}

interface Parts {
  readonly params?: Readonly<Record<string, string>>;
  readonly query?: object;
  readonly headers?: object;
  readonly body?: unknown;
}

const pairs = (values: object = {}): [string, string][] =>
  Object.entries(values).flatMap(([name, value]: [string, unknown]) =>
    value === undefined ? [] : [value].flat().map((each): [string, string] => [name, String(each)]),
  );

function segment(text: string): string {
  // The browser would resolve these, and the request would reach another route.
  if (/^\.{0,2}$/.test(text)) throw new Error(`The name "${text}" cannot be part of a URL.`);
  return encodeURIComponent(text);
}

/**
 * Returns the raw successful response, for its headers or stream. Throws `ApiError` or the signal's reason.
 */
export async function request<R extends Route>(
  route: R,
  ...[input, signal]: Arguments<R, AbortSignal>
): Promise<Response> {
  const { params = {}, query, headers: given, body } = (input ?? {}) as Parts;
  const [method, template] = route.split(" ") as [string, string];
  const path = template.replace(/\{(\w+)\}/g, (_, name: string) => segment(params[name]!));
  const url = new URL(`.${path}`, location.origin + location.pathname);
  url.search = new URLSearchParams(pairs(query)).toString();
  const headers = new Headers(pairs(given));
  headers.set("kvorum-console", sessionStorage.getItem(TOKEN) ?? "none");
  const bytes = body instanceof Uint8Array;
  if (body !== undefined)
    headers.set("content-type", bytes ? "application/octet-stream" : "application/json");
  const payload = bytes ? (body as Uint8Array<ArrayBuffer>) : JSON.stringify(body);
  const init = { method, headers, body: payload, signal: signal ?? null, cache: "no-store" } as const;
  const response = await fetch(url, init).catch(() => {
    signal?.throwIfAborted();
    throw unreachable();
  });
  if (response.ok) return response;
  // An error in another format comes from a proxy in front of the node.
  const answer = (await response.json().catch(() => null)) as { error?: Problem } | null;
  throw answer?.error?.code === undefined
    ? unreachable(response.status)
    : new ApiError(response.status, { ...answer.error, message: inPlainWords(answer.error) });
}

/** The body of the answer: parsed JSON, the bytes of a value, other text, or null if there is none. */
export async function call<R extends ReadRoute>(
  route: R,
  ...rest: Arguments<R, AbortSignal>
): Promise<Output<R>> {
  return (await bodyOf(await request(route, ...rest))) as Output<R>;
}

export async function bodyOf(response: Response): Promise<unknown> {
  const type = response.headers.get("content-type");
  if (type === null || response.status === 204) return null;
  const bytes = await response.arrayBuffer().catch(() => Promise.reject(unreachable()));
  if (type.startsWith("application/octet-stream")) return new Uint8Array(bytes);
  const text = new TextDecoder().decode(bytes);
  return type.startsWith("application/json") ? JSON.parse(text) : text;
}

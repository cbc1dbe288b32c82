/** Sends the writes of one form or button, so that pressing it again after a lost reply does not write twice. */
import { isMerging, type Replication } from "../../../src/core/replication/replications.ts";
import {
  ApiError,
  type Arguments,
  bodyOf,
  type Input,
  isPassing,
  type Output,
  queryClient,
  request,
  type Route,
} from "../api/index.ts";
import { agree } from "./overlays.tsx";

type HeadersOf<R extends Route> = "headers" extends keyof Input<R>
  ? keyof NonNullable<Input<R>["headers"]>
  : never;

/** The routes of a keyspace that ignore an idempotency key. */
const UNKEYED = [
  "POST /v1/keyspaces/{keyspace}/waiting-work/retry",
  "POST /v1/keyspaces/{keyspace}/waiting-work/discard",
] as const;

/** A route of a keyspace can be sent only if it declares the header or is in `UNKEYED`, so `takesKey` is right. */
type WriteRoute =
  | (typeof UNKEYED)[number]
  | {
      [R in Route]: R extends `${string}{keyspace}${string}`
        ? "idempotency-key" extends HeadersOf<R>
          ? R
          : never
        : R;
    }[Route];

/**
 * As `call`. `check` throws for an answer which says that the request has failed halfway. `raw` gives the
 * response itself, which may be a stream.
 */
export interface Send {
  <R extends WriteRoute>(route: R, input: Input<R>, check?: (answer: Output<R>) => void): Promise<Output<R>>;
  raw<R extends WriteRoute>(route: R, input: Input<R>, signal: AbortSignal): Promise<Response>;
}

const AGAIN = {
  title: "Send it again?",
  body: "The last attempt may have been carried out, and the cluster cannot recognize a repetition of this request.",
  action: "Send again",
};

/** Pages without TLS have no `randomUUID`. */
const newKey = (): string => crypto.getRandomValues(new Uint32Array(4)).join("-");

/**
 * Shards remember idempotency keys, except in keyspaces that merge. Administration and channels do not. Nor
 * does an edit with a condition, which holds again if a client has put the old value back.
 */
function takesKey(route: Route, input: object): boolean {
  if (UNKEYED.some((each) => each === route)) return false;
  const { params, body } = input as {
    params?: { keyspace?: string };
    body?: { change?: object; create?: object };
  };
  const keyspace = params?.keyspace;
  const change = body?.create === undefined ? body?.change : undefined;
  if (change !== undefined && ["was", "replaces", "version"].some((field) => field in change)) return false;
  const all = queryClient.getQueryData<Output<"GET /v1/keyspaces">>(["GET /v1/keyspaces", {}]) ?? [];
  return (
    keyspace !== undefined &&
    !all.some(({ name, replication }) => name === keyspace && isMerging(replication as Replication))
  );
}

/** The refusal of a repetition says nothing about the attempt before it. */
const stillInDoubt = (error: ApiError): ApiError =>
  new ApiError(error.status, {
    code: error.code,
    message: error.message,
    hint: `The earlier attempt, which got no answer, may have been carried out. ${error.hint}`,
    definite: true,
  });

export function sender(): Send {
  /** The idempotency keys of the requests whose outcome is unknown. */
  const inDoubt = new Map<string, string>();
  async function once<R extends Route, T>(
    route: R,
    input: Input<R>,
    read: (response: Response) => Promise<T> | T,
    signal?: AbortSignal,
  ): Promise<T> {
    const id = JSON.stringify([route, input]);
    const isRepeated = inDoubt.has(id);
    const key = inDoubt.get(id) ?? newKey();
    const isKeyed = takesKey(route, input);
    if (isRepeated && !isKeyed) await agree(AGAIN);
    const keyed = isKeyed ? { ...input, headers: { "idempotency-key": key } } : input;
    try {
      const answer = await read(await request(route, ...([keyed, signal] as Arguments<R, AbortSignal>)));
      inDoubt.delete(id);
      return answer;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      // A failure that the shard or object has decided is remembered under the key, so another try needs a new one.
      const isDecided = !isPassing(error) && error.status !== 401 && error.status !== 403;
      if (!error.definite) inDoubt.set(id, key);
      else if (isDecided) inDoubt.delete(id);
      throw isRepeated && error.definite ? stillInDoubt(error) : error;
    }
  }
  return Object.assign(
    <R extends Route>(route: R, input: Input<R>, check?: (answer: Output<R>) => void) =>
      once(route, input, async (response) => {
        const answer = (await bodyOf(response)) as Output<R>;
        check?.(answer);
        return answer;
      }),
    {
      raw: <R extends Route>(route: R, input: Input<R>, signal: AbortSignal) =>
        once(route, input, (response) => response, signal),
    },
  );
}

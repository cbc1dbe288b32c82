/** Calls a served object. Every call has an idempotency key, so one in doubt can be repeated safely. */
import { randomUUID } from "node:crypto";
import { IncomingMessage } from "node:http";
import type { DataAnswers } from "../../../server/http/data/routes.ts";
import type { ErrorBody } from "../../../server/http/errors.ts";
import { EVENT_STREAM } from "../../../server/http/event-stream.ts";
import { CliError, EXIT, usage } from "../../shared/failure.ts";
import { durationOf } from "../../shared/input/duration-flag.ts";
import { encoded } from "../../shared/remote/data.ts";
import { whyUnreachable } from "../../shared/remote/endpoint-probe.ts";
import { reachNode } from "../../shared/remote/http-client.ts";
import { type HttpAnswer, readAnswer, requestWith } from "../../shared/remote/http-request.ts";
import { remote } from "../../shared/remote/login.ts";
import { oneLine } from "../../shared/text/printable.ts";

export interface CallFlags {
  readonly as?: string;
  readonly idempotencyKey?: string;
  readonly timeout?: string;
}

type Called = DataAnswers["POST /objects/{name}/call"];
type CallError = ErrorBody["error"] & { readonly thrown?: { readonly name: string } };
type OnItem = (item: unknown) => Promise<void>;

/** The node gives up earlier. */
const ANSWER_TIMEOUT_MS = 40_000;

function argumentOf(word: string): unknown {
  if (/^-?[1-9]\d*$/.test(word) && !Number.isSafeInteger(Number(word)))
    throw usage(`${word} would be rounded`, `Write '"${word}"' for text, or '{"$bigint":"${word}"}'.`);
  try {
    return JSON.parse(word);
  } catch (error) {
    if (!/^\s*["[{]/.test(word)) return word;
    throw usage(
      `the argument ${oneLine(word)} is not JSON: ${oneLine((error as Error).message)}`,
      `Put JSON in single quotes, as in '{"to":"ada"}'.`,
    );
  }
}

export async function callObject(
  urls: readonly string[],
  object: string,
  method: string,
  words: readonly string[],
  { idempotencyKey = randomUUID(), timeout, as }: CallFlags,
  onItem: OnItem,
): Promise<Called & { readonly streamed?: true }> {
  // The keyspace cannot be looked up: the role `call` does not show it.
  const [, keyspace, name] = /^([^:]+):(.+)$/s.exec(object) ?? [];
  if (keyspace === undefined || name === undefined)
    throw usage(`"${oneLine(object)}" is not KEYSPACE:NAME`, "For example: accounts:ada");
  if (!/^[!-~]{1,128}$/.test(idempotencyKey))
    throw usage("--idempotency-key must be 1 to 128 visible ASCII characters", "For example: payment-17");
  const visitor = as === undefined ? undefined : /^\s*\{/.test(as) ? argumentOf(as) : { id: as };
  const body = { method, args: words.map(argumentOf), visitor };
  const headers = {
    "idempotency-key": idempotencyKey,
    ...(timeout !== undefined && {
      "kvorum-timeout": `${Math.ceil(durationOf("--timeout", timeout, 1)!)}ms`,
    }),
  };
  const { url } = await reachNode(urls);
  const path = `/v1/keyspaces/${encodeURIComponent(keyspace)}/objects/${encoded(name)}/call?keyEncoding=base64url`;
  const repeat = `The call may have run. To repeat it safely, use --idempotency-key ${idempotencyKey}`;
  const answer = await requestWith(
    async (response): Promise<IncomingMessage | HttpAnswer> =>
      response.headers["content-type"]?.startsWith(EVENT_STREAM) === true ? response : readAnswer(response),
    "POST",
    url + path,
    ANSWER_TIMEOUT_MS,
    body,
    remote(),
    undefined,
    headers,
  ).catch((error: unknown) => {
    const message = `the answer of ${url} did not arrive (${whyUnreachable(error)})`;
    throw new CliError(message, repeat, EXIT.unreachable, error);
  });
  if (answer instanceof IncomingMessage)
    return { ...(await readStream(answer, method, visitor, onItem)), streamed: true };
  if (answer.ok) return answer.body as Called;
  const error = (answer.body as { readonly error?: CallError } | null)?.error;
  if (error === undefined) throw new CliError(`HTTP status ${answer.status}`, repeat);
  throw failureOf(method, error, error.definite ? hintOf(error, visitor) : repeat);
}

/** A method that is written for pages throws a `TypeError` where it uses a visitor that it has not got. */
function hintOf({ thrown, hint }: CallError, visitor: unknown): string {
  if (thrown?.name !== "TypeError") return hint;
  const view = `A view takes its visitor as the first argument: '${JSON.stringify(visitor ?? { id: "ada" })}'.`;
  return `${visitor === undefined ? "If it reads its caller, add --as ID." : "--as only sets the caller."} ${view}`;
}

function failureOf(method: string, error: CallError, hint: string): CliError {
  const message = error.thrown ? `${method}() threw ${error.thrown.name}: ${error.message}` : error.message;
  return new CliError(oneLine(message), oneLine(hint), EXIT.failed, error);
}

async function readStream(
  response: IncomingMessage,
  method: string,
  visitor: unknown,
  onItem: OnItem,
): Promise<Called> {
  const brokenOff = (cause?: unknown): never => {
    const hint = "What it changed before its last item is stored.";
    throw new CliError(`the stream of ${method}() broke off`, hint, EXIT.unreachable, cause);
  };
  const chunks: AsyncIterator<string> = response.setEncoding("utf8")[Symbol.asyncIterator]();
  try {
    for (let rest = ""; ;) {
      // The node sends heartbeats. The time that a slow reader of the output takes does not count.
      const silence = setTimeout(() => response.destroy(), ANSWER_TIMEOUT_MS);
      const chunk = await chunks
        .next()
        .catch(brokenOff)
        .finally(() => clearTimeout(silence));
      if (chunk.done === true) return brokenOff();
      const blocks = (rest + chunk.value).split("\n\n");
      rest = blocks.pop()!;
      for (const block of blocks) {
        const [, event, data] = /^event: (\w+)\ndata: (.*)$/s.exec(block) ?? [];
        if (event === "item") await onItem(JSON.parse(data!));
        if (event !== "end") continue;
        const end = JSON.parse(data!) as Called & { readonly error?: CallError };
        if (end.error === undefined) return end;
        throw failureOf(method, end.error, hintOf(end.error, visitor));
      }
    }
  } finally {
    response.destroy();
  }
}

/**
 * Sends signed requests to one bucket, and repeats those that fail for a reason that may pass. `aws4fetch`
 * signs; Node's own client sends, since `fetch` has no timeout for silence and no choice of authorities.
 * Redirects are not followed.
 */
import { createHash } from "node:crypto";
import { setMaxListeners } from "node:events";
import * as http from "node:http";
import * as https from "node:https";
import { setTimeout as sleep } from "node:timers/promises";
import { AwsV4Signer } from "aws4fetch";
import { type Backoff, pauseAfter } from "../../../core/algorithms/backoff.ts";
import { tlsProblem } from "../../../core/text/tls-problems.ts";
import type { Supervision } from "../attempts.ts";
import { CredentialsRefused, StorageError } from "../errors.ts";
import {
  adviceFor,
  type Answer,
  ENDPOINT_ADVICE,
  errorField,
  isTransient,
  refusesCredentials,
  retryAfterOf,
} from "./s3-answers.ts";
import { CredentialSource } from "./s3-credentials.ts";
import type { Credentials, S3Settings } from "./s3-settings.ts";

export interface S3Request {
  readonly method: "GET" | "HEAD" | "PUT" | "POST" | "DELETE";
  /** Below the prefix. Null: the request is about the bucket. */
  readonly name: string | null;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /** The refusals that are returned instead of thrown, by status or by code. */
  readonly expected?: readonly (number | string)[];
  /** Runs before each attempt, and throws to call it off. */
  readonly guard?: (attempt: number) => Promise<void>;
  /** False: a failure is not repeated. */
  readonly retries?: boolean;
}

export type Retrying = Pick<Supervision, "signal" | "retryForMs" | "onRetry">;

/** A failure that may pass. */
interface Setback {
  readonly error: StorageError;
  readonly minPauseMs?: number;
}

/** A longer `Retry-After` would cost the lock. */
const MAX_PAUSE_MS = 30_000;
const BACKOFF: Backoff = { base: 100, cap: 5000 };
const SILENCE_MS = 30_000;
/** How long to try a server that has never answered, or has been given up before. */
const BRIEF_RETRY_MS = 3000;
/** After an interruption, requests get this long, so that the lock and the pins are still removed. */
const STOP_GRACE_MS = 3000;
/** After an interruption, this many failures in all are still repeated. */
const SPARE_ATTEMPTS = 2;
/** So many attempts renew the credentials after a refusal that names no cause. */
const BLIND_RENEWALS = 3;
const REPORT_EVERY_MS = 5000;
const MAX_ANSWER_BYTES = 1024 * 1024 * 1024;
const MAX_REASON_LENGTH = 300;
/** Each day and each renewal of the credentials brings a new key. */
const MAX_SIGNING_KEYS = 4;

const VERBS = { GET: "read", HEAD: "read", PUT: "write", POST: "write", DELETE: "remove" } as const;

/** RFC 3986, as signatures need it. */
const encode = (text: string): string =>
  encodeURIComponent(text).replace(/[!'()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`);

async function readAnswer(response: http.IncomingMessage): Promise<Answer> {
  const parts: Buffer[] = [];
  let size = 0;
  for await (const part of response as AsyncIterable<Buffer>) {
    size += part.length;
    if (size > MAX_ANSWER_BYTES) throw new Error("the answer is larger than any file of a backup");
    parts.push(part);
  }
  return { status: response.statusCode!, headers: response.headers, body: Buffer.concat(parts) };
}

export class S3Client {
  readonly #settings: S3Settings;
  readonly #credentials: CredentialSource;
  readonly #retrying: Retrying;
  readonly #transport: Pick<typeof http, "request">;
  readonly #agent: http.Agent;
  readonly #signingKeys = new Map<string, ArrayBuffer>();
  #server: "unknown" | "up" | "given-up" = "unknown";
  #reportedAt = -Infinity;
  #spareAttempts = SPARE_ATTEMPTS;

  constructor(settings: S3Settings, retrying: Retrying) {
    this.#settings = settings;
    this.#retrying = retrying;
    this.#credentials = new CredentialSource(settings, retrying.signal);
    const transport = settings.url.startsWith("https:") ? https : http;
    this.#transport = transport;
    this.#agent = new transport.Agent({ keepAlive: true });
    // Every request in flight listens.
    setMaxListeners(0, retrying.signal);
  }

  keyOf(name: string): string {
    const { prefix } = this.#settings;
    return prefix === "" ? name : `${prefix}/${name}`;
  }

  placeOf(name: string | null): string {
    return `s3://${this.#settings.bucket}/${this.keyOf(name ?? "")}`.replace(/\/$/, "");
  }

  /** Throws a `StorageError` unless the request succeeds or is refused in an expected way. */
  async send(request: S3Request): Promise<Answer> {
    const { signal, retryForMs } = this.#retrying;
    const cleansUp = signal.aborted;
    let failedAt: number | undefined;
    for (let attempt = 1; ; attempt++) {
      const outcome = await this.#attempt(request, attempt);
      if (!("error" in outcome)) {
        this.#server = "up";
        return outcome;
      }
      if (cleansUp && request.retries !== false && this.#maySpareAttempt()) continue;
      signal.throwIfAborted();
      if (request.retries === false) throw outcome.error;
      failedAt ??= performance.now();
      const deadline = failedAt + Math.min(retryForMs, this.#server === "up" ? Infinity : BRIEF_RETRY_MS);
      if (performance.now() >= deadline) {
        this.#server = "given-up";
        throw outcome.error;
      }
      // Single failures are routine, such as that of a connection which the server has just closed.
      if (attempt > 1 && performance.now() - this.#reportedAt > REPORT_EVERY_MS) {
        this.#reportedAt = performance.now();
        this.#retrying.onRetry(outcome.error.message);
      }
      const wanted = Math.max(pauseAfter(attempt, BACKOFF, Math.random()), outcome.minPauseMs ?? 0);
      const pause = Math.min(wanted, MAX_PAUSE_MS, deadline - performance.now());
      await sleep(Math.max(pause, 0), undefined, { signal });
    }
  }

  async #attempt(request: S3Request, attempt: number): Promise<Answer | Setback> {
    // Before the guard, whose check must be recent when the request leaves.
    const credentials = await this.#credentials.current();
    if (credentials instanceof StorageError) return { error: credentials };
    await request.guard?.(attempt);
    return this.#exchange(request, credentials).then(
      (answer) => this.#judge(request, answer, credentials, attempt),
      (error: unknown) => ({ error: this.#judgeSilence(request, error) }),
    );
  }

  /** Single failures are routine, and must not leave the lock behind. They are repeated without a pause. */
  #maySpareAttempt(): boolean {
    return this.#server === "up" && this.#spareAttempts-- > 0;
  }

  /** The error for a request that has failed. Servers may quote credentials, so those are taken out. */
  failure({ method, name }: S3Request, reason: string, advice = ENDPOINT_ADVICE): StorageError {
    const { secrets } = this.#credentials;
    const clean = (text: string): string =>
      secrets
        .flatMap((secret) => [secret, encode(secret)])
        .sort((a, b) => b.length - a.length)
        .reduce((rest, secret) => rest.replaceAll(secret, "***"), text)
        .slice(0, MAX_REASON_LENGTH);
    const verb = name === null ? "list" : VERBS[method];
    const { host } = new URL(this.#settings.url);
    return new StorageError(
      `cannot ${verb} ${this.placeOf(name)} at ${host}: ${clean(reason)}`,
      clean(advice),
    );
  }

  /** Returns a failure that may pass, and throws one that will not. */
  async #judge(
    request: S3Request,
    answer: Answer,
    used: Credentials,
    attempt: number,
  ): Promise<Answer | Setback> {
    const { status } = answer;
    if (this.#server === "unknown") this.#server = "up";
    // The completion of an upload reports its errors with status 200.
    if (status < 300 && (request.method !== "POST" || errorField(answer, "Code") === undefined))
      return answer;
    const code = errorField(answer, "Code");
    if (request.expected?.some((each) => each === status || each === code) === true) return answer;
    const message = errorField(answer, "Message");
    const reason = `${code ?? `HTTP status ${status}`}${message === undefined ? "" : ` (${message})`}`;
    const failure = this.failure(request, reason, adviceFor(answer, this.#settings.region));
    if (isTransient(answer)) return { error: failure, minPauseMs: retryAfterOf(answer) };
    const isRefused = refusesCredentials(answer);
    if (isRefused && this.#settings.credentials !== null)
      throw new CredentialsRefused(failure.message, failure.advice);
    // The answer to HEAD has no body that would tell an expired token from a missing permission.
    const mayBeRefused =
      request.method === "HEAD" && [400, 401, 403].includes(status) && attempt <= BLIND_RENEWALS;
    if ((isRefused || mayBeRefused) && (await this.#credentials.renew(used))) return { error: failure };
    throw failure;
  }

  /** Like `#judge`, for a request without an answer. */
  #judgeSilence(request: S3Request, error: unknown): StorageError {
    const { code, message } = error as NodeJS.ErrnoException;
    const problem = code === "ECONNRESET" ? null : tlsProblem(error);
    if (problem === null) return this.failure(request, message || (code ?? "the connection failed"));
    throw this.failure(
      request,
      problem,
      "Check AWS_ENDPOINT_URL. AWS_CA_BUNDLE names the authority to trust.",
    );
  }

  async #exchange(
    { method, name, query = {}, headers, body }: S3Request,
    credentials: Credentials,
  ): Promise<Answer> {
    const { url, region, ca } = this.#settings;
    const path = name === null ? "" : `/${this.keyOf(name).split("/").map(encode).join("/")}`;
    const search = Object.entries(query).map(([key, value]) => `${key}=${encode(value)}`);
    // The signature covers this checksum, so the server refuses a body that has changed on its way.
    const checksum = createHash("sha256")
      .update(body ?? "")
      .digest("hex");
    if (this.#signingKeys.size >= MAX_SIGNING_KEYS) this.#signingKeys.clear();
    const signed = await new AwsV4Signer({
      ...credentials,
      service: "s3",
      region,
      cache: this.#signingKeys,
      method,
      url: `${url}${path}${search.length === 0 ? "" : `?${search.join("&")}`}`,
      headers: { ...headers, "x-amz-content-sha256": checksum },
    }).sign();

    const { signal } = this.#retrying;
    const outgoing = this.#transport.request(signed.url, {
      method,
      agent: this.#agent,
      timeout: SILENCE_MS,
      ...(ca && { ca: ca() }),
      headers: { ...Object.fromEntries(signed.headers), ...(body && { "content-length": body.length }) },
    });
    let timer: NodeJS.Timeout | undefined;
    const stopSoon = (): void => {
      timer = setTimeout(() => outgoing.destroy(new Error("interrupted")), STOP_GRACE_MS);
    };
    if (signal.aborted) stopSoon();
    else signal.addEventListener("abort", stopSoon);
    try {
      return await new Promise<Answer>((resolve, reject) => {
        outgoing.on("error", reject);
        outgoing.on("timeout", () => outgoing.destroy(new Error(`no answer for ${SILENCE_MS / 1000} s`)));
        outgoing.on("response", (response) => void readAnswer(response).then(resolve, reject));
        outgoing.end(body);
      });
    } finally {
      clearTimeout(timer);
      signal.removeEventListener("abort", stopSoon);
    }
  }
}

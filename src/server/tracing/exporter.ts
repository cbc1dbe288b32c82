/**
 * Posts spans to a collector, one batch at a time. Requests never wait for it: spans that overflow the queue
 * are dropped and counted.
 */
import http from "node:http";
import https from "node:https";
import { finished } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import type { Millis } from "../../core/replication/machine.ts";
import type { Logger } from "../../core/world.ts";
import { within } from "../../io/world/retry.ts";
import { PROTOCOLS } from "./otlp.ts";
import type { Attributes, Span } from "./span.ts";

export interface ExportSettings {
  readonly url: URL;
  readonly protocol: keyof typeof PROTOCOLS;
  readonly gzip: boolean;
  readonly headers: Readonly<Record<string, string>>;
  readonly tls: Readonly<Record<"ca" | "cert" | "key", string | undefined>>;
  /** The timeout of one attempt. */
  readonly timeout: Millis;
  /** How long a batch that is not full waits. */
  readonly delay: Millis;
  readonly queueSize: number;
  readonly batchSize: number;
  readonly resource: Attributes;
}

interface FailedAttempt {
  readonly problem: string;
  /** Null: another attempt would fare no better. */
  readonly retryAfter: Millis | null;
}

const RETRYABLE: ReadonlySet<number> = new Set([429, 502, 503, 504]);
const BACKOFF_MS = [250, 1000, 4000];
const MAX_BACKOFF_MS = 60_000;
const WARN_EVERY_MS = 60_000;
const CLOSE_GRACE_MS = 1000;

export class Exporter {
  readonly counters = { exported: 0, dropped: 0 };
  readonly #settings: ExportSettings;
  readonly #log: Logger;
  readonly #agent: http.Agent;
  readonly #timer: NodeJS.Timeout;
  readonly #queue: Span[] = [];
  #sending: Promise<void> | null = null;
  #isClosed = false;
  /** Kept apart, so that a full queue does not hide its cause. */
  readonly #warnedAt = { queue: -Infinity, collector: -Infinity };

  constructor(settings: ExportSettings, log: Logger) {
    this.#settings = settings;
    this.#log = log;
    const { Agent } = settings.url.protocol === "https:" ? https : http;
    this.#agent = new Agent({ keepAlive: true, ...settings.tls });
    this.#timer = setInterval(() => void this.#flush(1), settings.delay).unref();
  }

  add(span: Span): void {
    const { queueSize, batchSize } = this.#settings;
    if (this.#queue.length >= queueSize) this.#drop("queue", 1, "the queue is full");
    else if (this.#queue.push(span) >= batchSize) void this.#flush(batchSize);
  }

  /** Sends what is left, for at most `grace`. */
  async close(grace: Millis = CLOSE_GRACE_MS): Promise<void> {
    clearInterval(this.#timer);
    // A round that is under way may take only full batches.
    const flushed = this.#flush(1).then(() => this.#flush(1));
    await within(grace, flushed);
    this.#isClosed = true;
    this.#agent.destroy();
  }

  #flush(least: number): Promise<void> {
    return (this.#sending ??= this.#drain(least).finally(() => (this.#sending = null)));
  }

  async #drain(least: number): Promise<void> {
    const { batchSize } = this.#settings;
    // Out of the call stack of the request whose span has filled the batch.
    await Promise.resolve();
    for (let due = least; !this.#isClosed && this.#queue.length >= due; due = batchSize) {
      const batch = this.#queue.splice(0, batchSize);
      let setback = await this.#attempt(batch);
      for (const backoff of BACKOFF_MS) {
        if (setback === null || setback.retryAfter === null) break;
        await sleep(Math.max(setback.retryAfter, backoff * (0.5 + Math.random())), null, { ref: false });
        setback = await this.#attempt(batch);
      }
      if (setback === null) this.counters.exported += batch.length;
      else this.#drop("collector", batch.length, setback.problem);
    }
  }

  async #attempt(batch: readonly Span[]): Promise<FailedAttempt | null> {
    const { protocol, resource, gzip: compresses, timeout } = this.#settings;
    const signal = AbortSignal.timeout(Math.ceil(timeout));
    try {
      const plain = PROTOCOLS[protocol].encode(resource, batch);
      const body = compresses ? await promisify(gzip)(plain) : plain;
      if (this.#isClosed) return { problem: "the node has stopped", retryAfter: null };
      const response = await this.#post(body, signal);
      await finished(response.resume());
      const { statusCode = 0, headers } = response;
      if (statusCode >= 200 && statusCode < 300) return null;
      const asked = Math.min(MAX_BACKOFF_MS, 1000 * Number(headers["retry-after"]) || 0);
      return { problem: `HTTP ${statusCode}`, retryAfter: RETRYABLE.has(statusCode) ? asked : null };
    } catch (error) {
      const { message, code } = error as NodeJS.ErrnoException;
      return {
        problem: signal.aborted ? `no answer in ${timeout} ms` : message || String(code),
        retryAfter: 0,
      };
    }
  }

  #post(body: Uint8Array, signal: AbortSignal): Promise<http.IncomingMessage> {
    const { url, protocol, gzip: compresses } = this.#settings;
    const headers = {
      ...this.#settings.headers,
      "content-type": PROTOCOLS[protocol].type,
      ...(compresses && { "content-encoding": "gzip" }),
    };
    return new Promise((done, failed) => {
      http
        .request(url, { method: "POST", agent: this.#agent, headers, signal }, done)
        .on("error", failed)
        .end(body);
    });
  }

  #drop(at: "queue" | "collector", spans: number, problem: string): void {
    this.counters.dropped += spans;
    const now = performance.now();
    if (this.#isClosed || now - this.#warnedAt[at] < WARN_EVERY_MS) return;
    this.#warnedAt[at] = now;
    this.#log.warn({ collector: this.#settings.url.origin, problem }, "dropping spans");
  }
}

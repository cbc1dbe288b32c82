/** The proxy's metrics. */
import { Counter, Gauge, Histogram, Registry } from "prom-client";
import type { Millis } from "../../../core/replication/machine.ts";
import type { ProxyRefusal } from "./refusal.ts";

export class Metrics {
  readonly #registry = new Registry();
  readonly connections = new Gauge(this.#named("connections", "Open connections of clients."));
  readonly streams = new Gauge(this.#named("streams", "Open WebSockets and event streams."));
  readonly servers = new Gauge(this.#named("servers", "Servers that are up."));
  readonly lookups = new Counter(this.#named("lookups_total", "Look-ups that asked the cluster."));
  readonly movedStreams = new Counter(
    this.#named("moved_streams_total", "Streams ended because their owner changed."),
  );
  readonly brokenAnswers = new Counter(
    this.#named("broken_answers_total", "Answers that broke off after they had begun."),
  );
  readonly #answers = new Counter(this.#named("answers_total", "Answers of servers.", "status"));
  readonly #refusals = new Counter(
    this.#named("errors_total", "Errors that the proxy answered itself.", "code"),
  );
  readonly #retries = new Counter(this.#named("retries_total", "Attempts that were made again.", "reason"));
  readonly #seconds = new Histogram({
    ...this.#named("answer_seconds", "From the head of a request to that of its answer."),
    buckets: [0.00025, 0.001, 0.0025, 0.01, 0.025, 0.1, 0.25, 1, 2.5, 10, 30],
  });
  /** By status, since the last scrape: labels are too slow for each request. */
  readonly #answered = new Float64Array(1000);

  answered(status: number, took: Millis): void {
    this.#answered[status]!++;
    this.#seconds.observe(took / 1000);
  }

  refused({ code }: ProxyRefusal): void {
    this.#refusals.inc({ code });
  }

  retried(reason: "not-mine" | "unreachable" | "unanswered"): void {
    this.#retries.inc({ reason });
  }

  text(): Promise<string> {
    for (const [status, count] of this.#answered.entries())
      if (count > 0) this.#answers.inc({ status }, count);
    this.#answered.fill(0);
    return this.#registry.metrics();
  }

  #named(name: string, help: string, ...labelNames: string[]) {
    return { name: `kvorum_proxy_${name}`, help, labelNames, registers: [this.#registry] };
  }
}

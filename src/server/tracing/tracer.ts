/**
 * Turns sampled requests into spans. Spans never include arguments, replies or error texts, which may contain
 * keys and values.
 */
import type { ErrorCode } from "../../core/errors.ts";
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { RoutingTable } from "../../node/catalog/routing-table.ts";
import type { Request, RequestFailure, RequestTrace, Stage } from "../../node/replicas/request.ts";
import type { Tracer } from "../../node/calls/tracer.ts";
import {
  type Attributes,
  type Context,
  parseTraceparent,
  randomId,
  type Span,
  traceparentOf,
} from "./span.ts";

export interface Sampling {
  /** From 0 to 1. */
  readonly ratio: number;
  /** A caller's decision overrides the ratio. */
  readonly parentBased: boolean;
}

interface Sink extends Pick<Tracer, "counters"> {
  add(span: Span): void;
}

/** A request without a leader is tried again every 20 ms. */
const MAX_STAGES = 32;

const errorOf = (reply: Reply): string | null =>
  reply instanceof Failure ? (reply.code ?? "command") : null;

export class SpanTracer implements Tracer {
  readonly counters: Tracer["counters"];
  readonly #sampling: Sampling;
  readonly #sink: Sink;
  readonly #now: () => Millis;

  constructor(sampling: Sampling, sink: Sink, now: () => Millis) {
    this.counters = sink.counters;
    this.#sampling = sampling;
    this.#sink = sink;
    this.#now = now;
  }

  enter(...[work, options, caller]: Parameters<Tracer["enter"]>): ReturnType<Tracer["enter"]> {
    const { traceparent, unmetered } = options;
    const parent = unmetered === true ? null : this.#sample(traceparent);
    if (parent === null)
      return {
        options: traceparent === undefined ? options : { ...options, traceparent: undefined },
        caller,
      };
    const name = "spec" in work ? work.spec.name.replace(/^\./, "").toUpperCase() : "TRANSACTION";
    const span = this.open(parent, name, "server", {
      "db.system.name": "kvorum",
      "db.operation.name": name,
      ...("spec" in work ? {} : { "db.operation.batch.size": work.length }),
    });
    return {
      options: { ...options, traceparent: traceparentOf(span) },
      caller: (reply, seen) => {
        // The reply of a script is the first part of its `Outcome`.
        this.close(span, errorOf(name === "SCRIPT" && Array.isArray(reply) ? (reply[0] as Reply) : reply));
        caller(reply, seen);
      },
    };
  }

  #sample(traceparent: string | undefined): Context | null {
    const { ratio, parentBased } = this.#sampling;
    const parent = traceparent === undefined ? null : parseTraceparent(traceparent);
    if (parent === null) return Math.random() < ratio ? { traceId: randomId(16), spanId: "" } : null;
    if (parentBased) return parent.sampled ? parent : null;
    // Sample by trace id, so that all nodes agree on the requests of one trace.
    return Number.parseInt(parent.traceId.slice(-8), 16) < ratio * 2 ** 32 ? parent : null;
  }

  follow(
    { group, operation, forwarded }: Request,
    traceparent: string,
    table: RoutingTable,
  ): RequestTrace | null {
    const parent = parseTraceparent(traceparent);
    if (parent === null) return null;
    const shard = table.group(group);
    const keyspace = table.keyspaceOfGroup(group);
    const step = operation.kind === "transaction" ? operation.step : undefined;
    const span = this.open(
      parent,
      forwarded ? "serve" : (step?.type ?? "shard"),
      forwarded ? "server" : "internal",
      {
        ...(keyspace && { "db.namespace": keyspace.name, "kvorum.replication": keyspace.replication }),
        ...(shard && { "kvorum.shard": shard.shard }),
      },
    );
    return new Stages(this, span, table);
  }

  open({ traceId, spanId }: Context, name: string, kind: Span["kind"], attributes: Attributes): Span {
    const start = this.#now();
    return { traceId, spanId: randomId(8), parentSpanId: spanId, name, kind, start, end: start, attributes };
  }

  close(span: Span, error: string | null): void {
    span.end = Math.max(span.start, this.#now());
    if (error !== null) span.attributes["error.type"] = error;
    this.#sink.add(span);
  }
}

/** A span whose children follow each other. */
class Stages implements RequestTrace {
  readonly #tracer: SpanTracer;
  readonly #whole: Span;
  readonly #table: RoutingTable;
  #stage: Span | null = null;
  #count = 0;

  constructor(tracer: SpanTracer, whole: Span, table: RoutingTable) {
    this.#tracer = tracer;
    this.#whole = whole;
    this.#table = table;
  }

  get traceparent(): string | undefined {
    return this.#stage === null ? undefined : traceparentOf(this.#stage);
  }

  enter(stage: Stage, peer?: NodeId): void {
    if (this.#stage?.name === stage) return;
    this.#leave(null);
    if (++this.#count > MAX_STAGES) this.#whole.attributes["kvorum.truncated"] = 1;
    else if (peer === undefined) this.#stage = this.#tracer.open(this.#whole, stage, "internal", {});
    else {
      const name = this.#table.catalog.nodes.find(({ id }) => id === peer)?.name ?? `node ${peer}`;
      this.#stage = this.#tracer.open(this.#whole, stage, "client", { "kvorum.peer": name });
    }
  }

  attemptFailed(error: ErrorCode): void {
    this.#leave(error);
  }

  end(reply: Reply, failure: RequestFailure | null): void {
    const error = failure?.error ?? errorOf(reply);
    this.#leave(error);
    this.#tracer.close(this.#whole, error);
  }

  #leave(error: string | null): void {
    if (this.#stage !== null) this.#tracer.close(this.#stage, error);
    this.#stage = null;
  }
}

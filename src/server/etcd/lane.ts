/**
 * An ordered queue of the reads, or the writes, of one keyspace on one node. Queued requests are batched into
 * a round: read their rows, run the commands, then compare-and-swap. The round is retried on conflict with
 * other nodes.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { KvorumError } from "../../core/errors.ts";
import type { Reply } from "../../core/reply.ts";
import { callsOf } from "../../data/engine/log/batch.ts";
import type { QuarantineGuard } from "../../node/replicas/hosting/quarantine-guard.ts";
import type { Request } from "../../node/replicas/request.ts";
import { MAX_COMMANDS } from "./admission.ts";
import { RowDraft } from "./draft.ts";
import { EtcdError } from "./http.ts";
import type { RowName } from "./layout.ts";
import { MAX_OPS } from "./messages.ts";
import { MAX_ROWS, type Snapshot, type EtcdStore } from "./store.ts";

interface Job {
  readonly request: Request;
  readonly rows: readonly RowName[];
  readonly maxValueBytes: number;
}

/** Argument bytes per round. Values are written twice, once for watchers, and etcd accepts 1.5 MiB. */
const ROUND_BYTES = 512 * 1024;
const COMMIT_ATTEMPTS = 3;

export class RequestQueue {
  readonly #keyspace: string;
  readonly #store: EtcdStore;
  readonly #quarantineGuard: QuarantineGuard;
  readonly #queue: Job[] = [];
  /** Requests, with those of the round under way. */
  size = 0;

  constructor(keyspace: string, store: EtcdStore, quarantineGuard: QuarantineGuard) {
    this.#keyspace = keyspace;
    this.#store = store;
    this.#quarantineGuard = quarantineGuard;
  }

  add(job: Job): void {
    this.#queue.push(job);
    if (this.size++ === 0) void this.#work();
  }

  async #work(): Promise<void> {
    while (this.size > 0) {
      await nextTurn();
      const { outage } = this.#store.client;
      const jobs = this.#queue.splice(0, outage === null ? this.#fitting() : Infinity);
      if (outage === null) await this.#settle(jobs);
      else for (const { request } of jobs) giveUp(request, new EtcdError(outage, true));
      this.size -= jobs.length;
    }
  }

  /** How many jobs the next round takes. */
  #fitting(): number {
    const paths = new Set<string>();
    let [commands, bytes, opened] = [0, 0, 0];
    const first = this.#queue.findIndex(({ request: { operation, write }, rows }) => {
      for (const row of rows) paths.add(this.#store.paths.row(row));
      if (rows.length === 0) opened++;
      for (const { args } of callsOf(operation)) {
        commands++;
        for (const { length } of args) bytes += length;
      }
      return (
        paths.size + opened > (write ? MAX_ROWS : MAX_OPS) || commands > MAX_COMMANDS || bytes > ROUND_BYTES
      );
    });
    return first < 0 ? this.#queue.length : Math.max(1, first);
  }

  async #settle(jobs: readonly Job[]): Promise<void> {
    try {
      await this.#round(jobs);
    } catch (error) {
      if (error instanceof KvorumError && jobs.length > 1) {
        // Split the batch: it is too large, or one job has an unreadable row.
        await this.#settle(jobs.slice(0, jobs.length >> 1));
        await this.#settle(jobs.slice(jobs.length >> 1));
      } else for (const { request } of jobs) giveUp(request, error);
    }
  }

  async #round(all: readonly Job[]): Promise<void> {
    const store = this.#store;
    const names = [
      ...new Map(all.flatMap(({ rows }) => rows).map((row) => [store.paths.row(row), row])).values(),
    ];
    let known: Snapshot | null = null;
    let failures = 0;
    while (all.some(isOpen)) {
      const snapshot = await store.load(names, known);
      const removals = all.some(usesVersions) ? await store.removals(snapshot) : [];
      // Nothing is awaited from here to the commit: a request that has failed definitely must not be sent.
      const jobs = all.filter(isOpen);
      const draft = new RowDraft(this.#keyspace, snapshot, removals);
      const replies = jobs.map((job) => this.#run(draft, job));
      if (!jobs.every(isOpen)) continue;
      const update = draft.update();
      const requests = jobs.map(({ request }) => request);
      try {
        known = update.writes.length === 0 ? null : await exposing(requests, store.commit(snapshot, update));
        if (known === null) for (const [at, request] of requests.entries()) request.succeed(replies[at]!, 0);
      } catch (error) {
        if (!(error instanceof EtcdError) || ++failures === COMMIT_ATTEMPTS) throw error;
        known = null;
        // An envelope's row is compared too, so at most one attempt is applied, however late it arrives.
        for (const request of requests)
          if (request.doubtful && request.operation.envelope === undefined) giveUp(request, error);
      }
    }
  }

  /** A command that is quarantined or throws is answered here, and invalidates the draft. */
  #run(draft: RowDraft, { request, maxValueBytes }: Job): Reply {
    const { operation } = request;
    const run = { next: () => ({ type: "done", reply: draft.run(operation, maxValueBytes) }) };
    const { type, reply } = this.#quarantineGuard
      .read(operation, run, (refusal) => ({ type: "refused", reply: refusal }))
      .next();
    if (type === "refused") request.succeed(reply, 0);
    return reply;
  }
}

/** Only these jobs pay the further read that the version of an absent key takes. */
const usesVersions = ({ request: { operation } }: Job): boolean =>
  (operation.kind !== "command" && operation.watched.length > 0) ||
  callsOf(operation).some(({ spec }) => spec.name.startsWith(".version"));

const isOpen = ({ request }: Job): boolean => !request.settled;

/**
 * Marks the requests as possibly applied while the write is in flight, and permanently if its outcome stays
 * unknown.
 */
export async function exposing<T>(requests: readonly Request[], write: Promise<T>): Promise<T> {
  for (const request of requests) request.exposed = true;
  try {
    return await write;
  } catch (error) {
    const isDefinite = (error instanceof EtcdError || error instanceof KvorumError) && error.definite;
    for (const request of requests) request.doubtful ||= !isDefinite;
    throw error;
  } finally {
    for (const request of requests) request.exposed = request.doubtful;
  }
}

export function giveUp(request: Request, error: unknown): void {
  if (error instanceof KvorumError) request.giveUp(error.code, error.message);
  else if (!(error instanceof EtcdError)) request.giveUp("internal", String(error));
  else if (request.doubtful) request.giveUp("unknown", `etcd may have done the write: ${error.message}.`);
  else request.giveUp("no-leader", `etcd cannot be used: ${error.message}.`);
}

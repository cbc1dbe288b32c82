/** Accesses a cluster's queues by the names that users type. */
import { DEFAULT_QUEUE } from "../../../api/types/queue/calls.ts";
import type { JobState } from "../../../api/types/queue/limits.ts";
import type { QueueStats, Round } from "../../../api/types/queue/replies.ts";
import { plural } from "../../../core/text/plural.ts";
import { DEFAULT_KEYSPACE } from "../../../node/catalog/state.ts";
import type { JsonJob } from "../../../server/http/data/queues/schemas.ts";
import { CliError } from "../../shared/failure.ts";
import {
  collect,
  encoded,
  orderedKeyspaces,
  ownerOf,
  RemoteData,
  textOf,
  wholeKey,
} from "../../shared/remote/data.ts";
import type { Reached } from "../../shared/remote/http-client.ts";
import { didYouMean } from "../../shared/text/suggest.ts";

export interface NamedQueue extends QueueStats {
  /** Its whole key, as Redis clients write it. */
  readonly name: string;
  readonly keyspace: string;
}

export async function listQueues(url: string, keyspace: string, most = Infinity): Promise<NamedQueue[]> {
  const data = new RemoteData(url, keyspace);
  const listed = await collect(
    (paging) => data.get("/queues", paging),
    (page) => page.queues,
    most,
  );
  return listed.map((queue) => ({ name: wholeKey(keyspace, textOf(queue.key)), keyspace, ...queue }));
}

export class QueueAdmin {
  readonly name: string;
  readonly keyspace: string;
  readonly #data: RemoteData;

  constructor(url: string, keyspace: string, key: string) {
    this.name = wholeKey(keyspace, key);
    this.keyspace = keyspace;
    this.#data = new RemoteData(url, keyspace, key);
  }

  stats(): Promise<QueueStats> {
    return this.#data.get("/queues/{key}");
  }

  job(id: string): Promise<JsonJob> {
    return this.#data.get("/queues/{key}/jobs/{id}", {}, encoded(id));
  }

  async remove(id: string): Promise<void> {
    await this.#data.delete("/queues/{key}/jobs/{id}", encoded(id), "kvorum queue peek");
  }

  jobs(state: JobState, most: number): Promise<JsonJob[]> {
    return collect(
      (paging) => this.#data.get("/queues/{key}/jobs", { state, ...paging }),
      (page) => page.jobs,
      most,
    );
  }

  post<Verb extends "retry" | "drain" | "pause" | "resume">(verb: Verb, body: object = {}) {
    return this.#data.post(`/queues/{key}/${verb}` as const, body, "kvorum queue ls");
  }

  /** Stops after about as many jobs as the first round found, so that it ends while new ones keep coming. */
  async inRounds(verb: "retry" | "drain", body: object): Promise<Round> {
    let { done, left } = await this.post(verb, body);
    const found = done + left;
    while (left > 0 && done < found) {
      try {
        const round = await this.post(verb, body);
        done += round.done;
        left = round.left;
      } catch (error) {
        if (!(error instanceof CliError)) throw error;
        throw new CliError(
          `stopped after ${plural(done, "job")}: ${error.message}`,
          error.advice,
          error.exitCode,
          error,
        );
      }
    }
    return { done, left };
  }
}

export interface Found {
  readonly queue: QueueAdmin;
  readonly stats: QueueStats;
}

const isUsed = ({ totals, paused, schedules, concurrency, rate }: QueueStats): boolean =>
  totals.added > 0 || paused || schedules > 0 || concurrency !== null || rate !== null;

/**
 * `name`: a full key, or a keyspace for the queue that typed clients use there. A missing queue is an error,
 * so that a typo does not look like an empty one.
 */
export async function findQueue(reached: Reached, name: string): Promise<Found> {
  const { url } = reached;
  const keyspaces = orderedKeyspaces(reached);
  const queue = await queueCalled(url, keyspaces, name);
  const readable = keyspaces.includes(queue.keyspace);
  const stats = readable ? await queue.stats() : null;
  if (stats !== null && isUsed(stats)) return { queue, stats };
  const others = readable ? await listQueues(url, queue.keyspace, 100) : [];
  const known = others.map((other) => other.name);
  if (stats !== null && known.includes(queue.name)) return { queue, stats };
  const meant = didYouMean(name, [...known, ...keyspaces.filter((each) => each !== name)]);
  throw new CliError(
    `there is no queue ${queue.name}${readable ? "" : " that you may read"}.${meant}`,
    "A queue exists from its first job on. List them with: kvorum queue ls",
  );
}

async function queueCalled(url: string, keyspaces: readonly string[], name: string): Promise<QueueAdmin> {
  const owner = ownerOf(keyspaces, name);
  if (owner !== undefined) return new QueueAdmin(url, owner, name.slice(owner.length + 1));
  // What `ls` shows under this very name goes before the abbreviation.
  const abbreviates =
    keyspaces.includes(name) && !(keyspaces.includes(DEFAULT_KEYSPACE) && (await isListed(url, name)));
  return abbreviates ? new QueueAdmin(url, name, DEFAULT_QUEUE) : new QueueAdmin(url, DEFAULT_KEYSPACE, name);
}

async function isListed(url: string, key: string): Promise<boolean> {
  const data = new RemoteData(url, DEFAULT_KEYSPACE);
  const keys = await collect(
    (paging) => data.get("/keys", { type: "queue", prefix: key, ...paging }),
    (page) => page.keys,
  );
  return keys.includes(key);
}

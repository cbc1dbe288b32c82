/** Accesses a cluster's queues by the names that users type. */
import { promisesOf } from "../../core/replications.ts";
import { DEFAULT_QUEUE } from "../../api/types/queue/calls.ts";
import { type JobState, MAX_JOBS_PER_COMMAND } from "../../api/types/queue/limits.ts";
import type { QueueStats, Round } from "../../api/types/queue/replies.ts";
import { DEFAULT_KEYSPACE } from "../../node/catalog/state.ts";
import type { ListedQueue } from "../../server/http/data/queues/queues.ts";
import type { JsonJob } from "../../server/http/data/queues/schemas.ts";
import { CliError } from "../failure.ts";
import { change, lookUp, type Reached } from "../remote/http-client.ts";
import { nearest } from "../text/suggest.ts";
import { plural } from "../text/units.ts";
import { textOf } from "./text.ts";

export interface NamedQueue extends ListedQueue {
  /** Its whole key, as Redis clients write it. */
  readonly name: string;
  readonly keyspace: string;
}

type Page<Field extends string, T> = Readonly<Record<Field, readonly T[]>> & {
  readonly cursor: string | null;
};

export async function collect<Field extends string, T>(
  url: string,
  path: string,
  query: Readonly<Record<string, string>>,
  field: Field,
  most: number,
): Promise<T[]> {
  const all: T[] = [];
  const parameters = new URLSearchParams(query);
  for (;;) {
    parameters.set("limit", String(Math.min(MAX_JOBS_PER_COMMAND, most - all.length)));
    const page = (await lookUp(url, `${path}?${parameters.toString()}`)) as Page<Field, T>;
    all.push(...page[field]);
    if (page.cursor === null || all.length >= most) return all;
    parameters.set("cursor", page.cursor);
  }
}

export const orderedKeyspaces = ({ status }: Reached): string[] =>
  status.keyspaces.filter(({ replication }) => promisesOf(replication).ordered).map(({ name }) => name);

export async function listQueues(url: string, keyspace: string, most = Infinity): Promise<NamedQueue[]> {
  const listed: ListedQueue[] = await collect(url, `/v1/keyspaces/${keyspace}/queues`, {}, "queues", most);
  return listed.map((queue) => ({ name: wholeKey(keyspace, textOf(queue.key)), keyspace, ...queue }));
}

export const wholeKey = (keyspace: string, key: string): string =>
  keyspace === DEFAULT_KEYSPACE ? key : `${keyspace}:${key}`;

/** Also for names such as `..`, which a path cannot hold. */
export const ENCODING = { keyEncoding: "base64url" };
export const encoded = (name: string): string => Buffer.from(name).toString("base64url") || "=";

export class RemoteQueue {
  readonly name: string;
  readonly keyspace: string;
  readonly #url: string;
  readonly #path: string;

  constructor(url: string, keyspace: string, key: string) {
    this.name = wholeKey(keyspace, key);
    this.keyspace = keyspace;
    this.#url = url;
    this.#path = `/v1/keyspaces/${keyspace}/queues/${encoded(key)}`;
  }

  stats(): Promise<QueueStats> {
    return lookUp(this.#url, this.#at("")) as Promise<QueueStats>;
  }

  job(id: string): Promise<JsonJob> {
    return lookUp(this.#url, this.#at(`/jobs/${encoded(id)}`)) as Promise<JsonJob>;
  }

  jobs(state: JobState, most: number): Promise<JsonJob[]> {
    return collect(this.#url, `${this.#path}/jobs`, { ...ENCODING, state }, "jobs", most);
  }

  post(verb: string, body: object = {}): Promise<unknown> {
    return change(this.#url, this.#at(`/${verb}`), body, "kvorum queue ls");
  }

  /** Stops after about as many jobs as the first round found, so that it ends while new ones keep coming. */
  async inRounds(verb: "retry" | "drain", body: object): Promise<Round> {
    let { done, left } = (await this.post(verb, body)) as Round;
    const found = done + left;
    while (left > 0 && done < found) {
      try {
        const round = (await this.post(verb, body)) as Round;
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

  #at(below: string): string {
    return `${this.#path}${below}?keyEncoding=${ENCODING.keyEncoding}`;
  }
}

export interface Found {
  readonly queue: RemoteQueue;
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
  const near = nearest(name, [...known, ...keyspaces.filter((each) => each !== name)]);
  throw new CliError(
    `there is no queue ${queue.name}${readable ? "" : " that you may read"}.${near === null ? "" : ` Did you mean ${near}?`}`,
    "A queue exists from its first job on. List them with: kvorum queue ls",
  );
}

async function queueCalled(url: string, keyspaces: readonly string[], name: string): Promise<RemoteQueue> {
  const owner = keyspaces.find((each) => each !== DEFAULT_KEYSPACE && name.startsWith(`${each}:`));
  if (owner !== undefined) return new RemoteQueue(url, owner, name.slice(owner.length + 1));
  // What `ls` shows under this very name goes before the abbreviation.
  const abbreviates =
    keyspaces.includes(name) && !(keyspaces.includes(DEFAULT_KEYSPACE) && (await isListed(url, name)));
  return abbreviates
    ? new RemoteQueue(url, name, DEFAULT_QUEUE)
    : new RemoteQueue(url, DEFAULT_KEYSPACE, name);
}

async function isListed(url: string, key: string): Promise<boolean> {
  const query = { type: "queue", prefix: key };
  return (await collect(url, `/v1/keyspaces/${DEFAULT_KEYSPACE}/keys`, query, "keys", Infinity)).includes(
    key,
  );
}

/**
 * Sends the commits of a consumer's jobs that come in one event loop turn as one transaction, so that they
 * share its rounds between shards. If that fails, each is sent alone, and gets its own outcome.
 */
import type { ClientCommand } from "../../api/transport.ts";
import { MAX_JOBS_PER_COMMAND } from "../../api/types/queue/limits.ts";
import { binaryString } from "../../core/bytes.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { Batcher } from "../calls/batcher.ts";
import type { Caller } from "../calls/caller.ts";
import { type Commit, sendCommit } from "../transactions/attempt.ts";
import type { RemoteQueue } from "./remote.ts";

/** Bounds of a group, so that it fits into a request and holds its keys briefly. */
const MAX_CALLS = 500;
const MAX_BYTES = 256 * 1024;
/** A commit with less time left goes alone, as its deadline would leave the others' outcome unknown. */
const MIN_TIMEOUT_MS = 20_000;

interface Outcome {
  /** Null once the group is committed. */
  readonly failure: KvorumError | null;
  readonly wasAlone: boolean;
}

export class JobCommits {
  readonly #caller: Caller;
  readonly #remote: RemoteQueue;
  readonly #batcher: Batcher<Commit, Outcome>;
  /** The size of the group that is not sent yet, and the keys that it writes. */
  #open = { calls: 0, bytes: 0, written: new Set<string>() };

  constructor(remote: RemoteQueue) {
    this.#caller = remote.caller;
    this.#remote = remote;
    this.#batcher = new Batcher(remote.caller.driver, MAX_JOBS_PER_COMMAND, async (commits) => {
      this.#open = { calls: 0, bytes: 0, written: new Set() };
      const failure = await this.#sendAll(commits);
      return commits.map(() => ({ failure, wasAlone: commits.length === 1 }));
    });
  }

  async send(commit: Commit): Promise<unknown> {
    const { clock } = this.#caller.driver;
    const { signal, timeout = 0 } = commit.bounds;
    const deadline = clock.now() + timeout;
    if (signal !== undefined || timeout < MIN_TIMEOUT_MS || !this.#reserve(commit))
      return sendCommit(this.#caller, commit);
    const { failure, wasAlone } = await this.#batcher.ask(commit);
    if (failure === null) return null;
    const left: Millis = deadline - clock.now();
    if (wasAlone || left < 1) throw failure;
    // The job's acknowledgement lets at most one of the two commit, but a refusal may mean that the group did.
    return sendCommit(this.#caller, { ...commit, bounds: { ...commit.bounds, timeout: left } }).catch(
      (error: unknown) => {
        throw failure.definite ? error : failure;
      },
    );
  }

  /** Makes room in the open group. False: the commit has to go alone. */
  #reserve({ calls, watched, written }: Commit): boolean {
    let bytes = 0;
    for (const { args } of calls) for (const { length } of args) bytes += length;
    for (const { key } of watched) bytes += key.length;
    const count = calls.length + watched.length;
    if (count > MAX_CALLS || bytes > MAX_BYTES) return false;
    // All versions are checked before any write, so the group would miss this conflict.
    if (watched.some(({ key }) => this.#open.written.has(binaryString(key)))) return false;
    if (this.#open.calls + count > MAX_CALLS || this.#open.bytes + bytes > MAX_BYTES) this.#batcher.flush();
    this.#open.calls += count;
    this.#open.bytes += bytes;
    for (const { key } of written) this.#open.written.add(binaryString(key));
    return true;
  }

  /** Acknowledges all jobs in one command, unless the order could matter to other calls. */
  #callsOf(commits: readonly Commit[]): Commit["calls"] {
    const calls = commits.flatMap((commit) => commit.calls);
    const { key } = this.#remote;
    const name = binaryString(key);
    const isOfQueue = ({ args }: ClientCommand): boolean => binaryString(args[0]!) === name;
    const acks = calls.filter(isOfQueue);
    if (acks.length === 1 || acks.some((ack) => ack.name !== "queue.ack")) return calls;
    const all: ClientCommand = {
      name: "queue.ackall",
      args: [key, ...acks.flatMap(({ args }) => args.slice(1))],
    };
    return [all, ...calls.filter((call) => !isOfQueue(call))];
  }

  async #sendAll(commits: readonly Commit[]): Promise<KvorumError | null> {
    const timeout = Math.min(...commits.map(({ bounds }) => bounds.timeout!));
    try {
      await sendCommit(this.#caller, {
        ...commits[0]!,
        keys: commits.flatMap(({ keys }) => keys),
        watched: commits.flatMap(({ watched }) => watched),
        calls: this.#callsOf(commits),
        // One commit may need a shard that is down, and the others then need time to go alone.
        bounds: { ...commits[0]!.bounds, timeout: commits.length > 1 ? timeout / 2 : timeout },
      });
      return null;
    } catch (error) {
      if (error instanceof KvorumError) return error;
      throw error;
    }
  }
}

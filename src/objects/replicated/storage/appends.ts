/** Lets the appends of a client's objects share one request for each shard. */
import type { ClientCommand, ClientOperation } from "../../../api/transport.ts";
import { arrayOf } from "../../../api/types/replies.ts";
import type { Caller } from "../../../client/calls/caller.ts";
import { isClosedKey, refusalError } from "../../../client/machine/outcome.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { GroupId } from "../../../core/ids.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import type { TimerHandle } from "../../../core/world.ts";
import { sharedTrace } from "../../classes/telemetry/traceparent.ts";

/** A session has to remember the reply, and a watch event to hold all entries. */
const MAX_SHARED_APPENDS = 128;
const MAX_SHARED_BYTES = 64 * 1024;
/** With so many appends on their way, further ones wait briefly for the reply of their shard, and gather. */
const BUSY_APPENDS = 16;
const MAX_HOLD_MS = 5;

interface Append {
  readonly command: ClientCommand;
  readonly traceparent: string | undefined;
  resolve(reply: Reply): void;
  reject(error: unknown): void;
}

interface Queue {
  waiting: Append[];
  bytes: number;
  /** Requests on their way. */
  requests: number;
  hold: TimerHandle | null;
}

export class Appends {
  readonly #caller: Caller;
  readonly #keyspace: string;
  readonly #queues = new Map<GroupId | null, Queue>();
  #inFlight = 0;
  #turn: Promise<void> | null = null;
  #isScheduled = false;

  constructor(caller: Caller, keyspace: string) {
    this.#caller = caller;
    this.#keyspace = keyspace;
  }

  /** Resolves after this turn of the event loop, for all copies at once. */
  turn(): Promise<void> {
    return (this.#turn ??= new Promise((resolve) =>
      this.#caller.driver.defer(() => {
        this.#turn = null;
        resolve();
      }),
    ));
  }

  /** `command` is an `.xadd-linked`. */
  add(command: ClientCommand, traceparent: string | undefined): Promise<Reply> {
    const group = this.#caller.driver.groupOfKey(command.args[0]!);
    const queue = this.#queues.get(group) ?? { waiting: [], bytes: 0, requests: 0, hold: null };
    this.#queues.set(group, queue);
    const bytes = command.args.reduce((sum, { length }) => sum + length, 0);
    if (queue.waiting.length === MAX_SHARED_APPENDS || queue.bytes + bytes > MAX_SHARED_BYTES)
      void this.#flush(queue);
    queue.bytes += bytes;
    void this.#schedule();
    return new Promise((resolve, reject) => queue.waiting.push({ command, traceparent, resolve, reject }));
  }

  async #schedule(): Promise<void> {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    // After the other copies that the same turn or reply has woken.
    await Promise.resolve();
    this.#isScheduled = false;
    const isBusy = this.#inFlight >= BUSY_APPENDS;
    for (const [group, queue] of this.#queues) {
      if (queue.waiting.length === 0) {
        if (queue.requests === 0) this.#queues.delete(group);
      } else if (!isBusy || queue.requests === 0) void this.#flush(queue);
      else queue.hold ??= this.#caller.driver.clock.setTimer(MAX_HOLD_MS, () => void this.#flush(queue));
    }
  }

  async #flush(queue: Queue): Promise<void> {
    const appends = queue.waiting;
    if (appends.length === 0) return;
    queue.hold?.cancel();
    queue.hold = null;
    queue.waiting = [];
    queue.bytes = 0;
    queue.requests++;
    this.#inFlight += appends.length;
    await (appends.length === 1 ? this.#sendAlone(appends[0]!) : this.#sendTogether(appends));
    queue.requests--;
    this.#inFlight -= appends.length;
    if (queue.waiting.length > 0) await this.turn().then(() => this.#schedule());
  }

  #sendAlone(append: Append): Promise<void> {
    return this.#write([append], { kind: "command", ...append.command }).then(append.resolve, append.reject);
  }

  /** A refusal may be due to another object, or to the size of all, so each refused append is tried alone. */
  async #sendTogether(appends: readonly Append[]): Promise<void> {
    const calls = appends.map(({ command }) => command);
    try {
      const replies = arrayOf(await this.#write(appends, { kind: "transaction", watched: [], calls }));
      appends.forEach((append, at) => {
        const reply = replies[at]!;
        if (!(reply instanceof Failure)) append.resolve(reply);
        else if (reply.code === "conflict") append.reject(refusalError(reply));
        else void this.#sendAlone(append);
      });
    } catch (error) {
      const isRefusal = isClosedKey(error) || (error instanceof KvorumError && !isTransient(error));
      for (const append of appends) {
        if (isRefusal) void this.#sendAlone(append);
        else append.reject(error);
      }
    }
  }

  #write(appends: readonly Append[], operation: ClientOperation): Promise<Reply> {
    const keys = appends.map(({ command }) => command.args[0]!);
    const traceparent = appends.map((append) => append.traceparent).reduce(sharedTrace);
    const target = { kind: "keys", keyspace: this.#keyspace, keys } as const;
    return this.#caller.write(target, operation, "conditional", {
      delivery: "exactly-once",
      traceparent,
      failsIfClosed: appends.length > 1,
    });
  }
}

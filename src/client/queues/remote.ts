/** One queue in the cluster: sends the calls of `api/types/queue/calls.ts` to its key. */
import type { WriteName } from "../../api/command-ids.ts";
import type { Call } from "../../api/types/call.ts";
import type { JobSettings } from "../../api/types/queue/calls.ts";
import type { Caller } from "../calls/caller.ts";
import { Operation } from "../calls/operation.ts";
import type { ReadOptions, WriteOptions } from "../calls/options.ts";
import type { Rerun } from "../calls/rerun.ts";
import type { Names } from "../schema/names.ts";
import type { Target } from "../machine/call.ts";
import type { Values } from "../schema/values.ts";
import type { ClientOperation } from "../../api/transport.ts";

/** What the declaration of a queue says about its jobs. */
export interface Declared<In, Out, Result> {
  readonly values: Values<In, Out>;
  readonly results: Values<Result, Result>;
  readonly defaults: JobSettings | undefined;
}

export const INLET: unique symbol = Symbol("the inlet of a queue");

/** For adding jobs in other ways than `enqueue`, as the relay of an outbox does. */
export interface Inlet<In> {
  readonly remote: RemoteQueue;
  readonly encode: Values<In, unknown>["encode"];
  readonly defaults: JobSettings | undefined;
}

export class RemoteQueue {
  readonly caller: Caller;
  readonly names: Names;
  readonly key: Uint8Array;
  readonly #target: Target;

  constructor(caller: Caller, names: Names, name: string) {
    this.caller = caller;
    this.names = names;
    this.key = names.inside(name, "A queue's name");
    this.#target = { kind: "keys", keyspace: names.keyspace, keys: [this.key] };
  }

  get maxValueBytes(): number {
    return this.caller.driver.keyspace(this.names.keyspace)?.limits.maxValueBytes ?? Infinity;
  }

  read<R>(call: Call<R>, options?: ReadOptions): Promise<R> {
    return this.caller.read(this.#target, this.#command(call), options).then(call.decode);
  }

  write<R>(call: Call<R>, options?: WriteOptions): Promise<R> {
    return this.caller.write(this.#target, this.#command(call), "plain", options).then(call.decode);
  }

  /** For a write that the user's code has asked for. */
  writeOnce<R>(call: Call<R>, options?: WriteOptions, rerun?: Rerun): Promise<R> {
    return this.caller
      .writeOnce(this.#target, this.#command(call), "plain", options, rerun)
      .then(call.decode);
  }

  /** For a transaction. */
  operation(name: WriteName, call: Call<unknown> | Promise<Call<unknown>>): Operation<void> {
    const rest = call instanceof Promise ? call.then((made) => made.rest) : call.rest;
    return new Operation("write", name, this.key, rest, () => undefined);
  }

  #command({ name, rest }: Call<unknown>): ClientOperation {
    return { kind: "command", name, args: [this.key, ...rest] };
  }
}

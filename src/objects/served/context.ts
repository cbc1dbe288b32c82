/** `servedContext()`: what a served method can do beyond changing its state. */
import type { RealAbortSignal } from "../../client/calls/abort-signal.ts";
import type { AT_COMMIT } from "../../client/channels/channel.ts";
import type { Transactional } from "../../client/transactions/scope.ts";
import { KvorumError } from "../../core/errors.ts";
import { context } from "../classes/context.ts";
import { IS_RUN } from "../classes/maker.ts";
import type { CallContext } from "../state/calls/call-context.ts";
import type { BackgroundWork } from "./schedule/work-draft.ts";
import type { MessageRefusal, RefusedMessage, SendOptions } from "./messaging/draft.ts";
import type { ObjectSocket } from "./base/socket.ts";
import type { Timers } from "./timers/draft.ts";
import type { EndedWork } from "./timers/table.ts";

export type Writes<Db> = unknown extends Db
  ? Untyped
  : {
      readonly [Name in keyof Db]: Db[Name] extends Transactional<infer View>
        ? View
        : Db[Name] extends { [AT_COMMIT](later: never): infer View }
          ? View
          : never;
    };

// oxlint-disable-next-line typescript/no-explicit-any -- A class is written before the client that serves it.
type Untyped = any;

/** A keyspace of served or of replicated objects. */
type Receiving<Calls> =
  | { get(name: string): { readonly call: Calls } }
  | { open(name: string): Promise<{ readonly call: Calls }> };

/** The methods of the keyspace's objects, without their results. */
export type Messages<Keyspace> = 0 extends 1 & Keyspace
  ? Untyped
  : Keyspace extends Receiving<infer Calls>
    ? {
        readonly [Name in keyof Calls]: Calls[Name] extends (...args: infer Args) => Promise<unknown>
          ? (...args: Args) => void
          : never;
      }
    : never;

export interface ServedContext<Db = Untyped> extends CallContext {
  /** The client that serves the object. `servedContext<typeof db>()` gives it its type. */
  readonly db: Db;
  /** Whether the object did not exist when this call began. A method of `createdBy` also runs in one that does. */
  readonly isNew: boolean;
  /** For `fetch` and the like. Aborts when the method times out, or its generator is cancelled or interrupted. */
  readonly signal: RealAbortSignal;
  /**
   * `send(db.accounts, "bob").deposit(5)` sends a message to a served or a replicated object. It commits with
   * the call, and then runs exactly once, after this object's earlier messages to that one, even if one of those is
   * refused at first. Throws `overloaded` while 10,000 messages, or 8 MiB of arguments, are `undelivered`.
   */
  readonly send: <Keyspace extends Receiving<unknown>>(
    keyspace: Keyspace,
    name: string,
    options?: SendOptions,
  ) => Messages<Keyspace>;
  /** How many messages of this object wait or are kept as `refused`, as for pacing a large fan-out. */
  readonly undelivered: number;
  /** The messages of this object that were refused, and are neither on their way again nor taken back by `onRefused`. */
  readonly refused: readonly RefusedMessage[];
  /** In a method that runs as `onRefused`: the message, and the receiver's error. */
  readonly refusal: MessageRefusal | undefined;
  /**
   * Runs the async generator `method` in the background once the call has committed, and returns the id of that
   * work. If the owner dies or hands the object over, the work begins again. Throws `overloaded` while 100 run.
   */
  readonly start: (method: string, ...args: readonly unknown[]) => string;
  /**
   * Cancels the background work with this id, or all of this method. Its `signal` aborts, and it returns from its next
   * `yield`. Returns true if there was any that was not cancelled before. Its ending then gets the outcome `cancelled`.
   */
  readonly cancel: (idOrMethod: string) => boolean;
  /** The object's work, the oldest first. It counts until its ending has committed. Failed work has an `error`. */
  readonly background: readonly BackgroundWork[];
  /** In background work: 1, and more each time that it begins again. Elsewhere 0. */
  readonly attempt: number;
  /** In a method of the option `endings`: which background work has ended, and how. */
  readonly ended?: EndedWork | undefined;
  /** Named timers and schedules, which run methods of this object. Changes commit with the call. */
  readonly timers: Timers;
  /**
   * In the method of a timer: when that was due, in milliseconds since 1970, so that `now - dueAt` tells how late it is.
   * Retries and restores keep this time. For a repeating timer that has missed several times, it is the first of them.
   */
  readonly dueAt: number | undefined;
  /** When the timer `onAlarm` is due, in milliseconds since 1970; null without one, and during `onAlarm`. */
  readonly alarm: number | null;
  /** Short for `timers.set("onAlarm", { at })`. Null cancels that timer. */
  readonly setAlarm: (at: number | Date | null) => void;
  /**
   * The keyspaces of `db`, as in a transaction. Their writes and jobs commit with the call, or not at all. The
   * object's next call waits for that commit, unless the class is declared with `batchWrites`. Channels publish after it.
   */
  readonly writes: <Client extends object>(db: Client) => Writes<Client>;
  /** Runs `body`, whose writes and calls are harmless to repeat after a crash. They neither need nor get an idempotency key. */
  readonly repeatable: <Result>(body: () => Result) => Result;
  /**
   * Deletes the object's state, timers and background work when the call commits. A later call finds a new object. Its
   * messages still arrive, also those of the endings of its work, which run at the end of this call.
   * Later writes are erased too. A timer that is set later belongs to the new object, or with `createdBy` fails the call.
   */
  readonly erase: () => void;
  /** The object's open WebSockets. */
  readonly sockets: readonly ObjectSocket[];
  /** Sends a message to all of them when the call commits. */
  readonly broadcast: (message: string | Uint8Array) => void;
}

/** Returns the context of the running call. Throws `bad-request` outside the methods of a served object. */
export function servedContext<Db = Untyped>(): ServedContext<Db> {
  const running = context();
  if (IS_RUN in running) return running as CallContext as ServedContext<Db>;
  throw new KvorumError(
    "bad-request",
    "servedContext() works only in a method of a served class. Use context() here. A replicated method runs on every " +
      "copy, so it cannot send messages or set timers: do that in a served class, which can send to this object too.",
  );
}

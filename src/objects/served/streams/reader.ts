/** The caller's side of a stream. */
import { type Answer, textOf } from "../../../api/objects/messages.ts";
import { CLOSE, MIN_PULL_TIMEOUT_MS, pullBytes } from "../../../api/objects/streams.ts";
import { abortError, onAbort } from "../../../client/calls/abort-signal.ts";
import { KvorumError } from "../../../core/errors.ts";
import { type AccessCall, type CallOutcome, DETACHED, type OnCallerRead } from "../../classes/access.ts";
import { asIndefinite } from "../../state/errors.ts";
import type { Outgoing } from "../caller/outgoing.ts";
import type { RequestSender } from "../caller/requests.ts";
import { type Batch, interrupted } from "./wire.ts";

type Opened = Pick<Outgoing, "object" | "method" | "timeout" | "signal"> & Pick<AccessCall, "resume">;

/** Yields the encoded items. It asks for more only when those that it has are taken. */
export async function* pullItems(
  requests: RequestSender,
  opened: Opened,
  stream: string,
  onRead?: OnCallerRead,
): AsyncGenerator<string, CallOutcome, undefined> {
  const { object, method, signal, resume } = opened;
  const timeout = Math.max(opened.timeout, MIN_PULL_TIMEOUT_MS);
  const pull = (from: number, stop?: Opened["signal"]): Promise<Answer | KvorumError> =>
    new Promise((settle) =>
      requests.send(
        {
          kind: "pull",
          object,
          method,
          args: pullBytes(stream, from, resume?.epoch, signal?.reason === DETACHED),
          timeout,
          signal: stop,
          madeBy: null,
        },
        settle,
      ),
    );
  let closing: Promise<unknown> | undefined;
  // If this is lost, the stream ends by its timeout.
  const close = (): void => void (closing ??= pull(CLOSE));
  const throwIfAborted = (): void => {
    if (signal?.aborted === true) throw abortError(signal);
  };
  const unlisten = onAbort(signal, close);
  try {
    for (let from = resume?.from ?? 0; ;) {
      const answer = await pull(from, signal);
      throwIfAborted();
      if (answer instanceof KvorumError)
        throw interrupted(method, `its server did not answer (${answer.message})`);
      const { items, end, callerFields, caller } = JSON.parse(textOf(answer.body)) as Batch;
      onRead?.(callerFields, caller);
      from += items.length;
      if (end !== null) close();
      for (const item of items) {
        yield item;
        throwIfAborted();
      }
      if (end !== null) return end;
    }
  } finally {
    unlisten();
    close();
  }
}

/** The decoded items. Unlike a generator's, its `return` does not wait for the `next` under way. */
export function readStream(
  requests: RequestSender,
  opened: Opened,
  stream: string,
  valueOf: (outcome: CallOutcome) => unknown,
): AsyncIterableIterator<unknown> {
  const stop = new AbortController();
  const forward = (): void => stop.abort(opened.signal?.reason);
  const unlisten = onAbort(opened.signal, forward);
  const items = pullItems(requests, { ...opened, signal: stop.signal }, stream);
  let isOver = false;
  const iterator: AsyncIterableIterator<unknown> = {
    [Symbol.asyncIterator]: () => iterator,
    async next() {
      try {
        const step = await items.next();
        if (step.done !== true)
          return { done: false, value: valueOf({ ok: true, result: step.value, position: 0 }) };
        return end(isOver ? undefined : valueOf(step.value));
      } catch (error) {
        if (isOver) return end(undefined);
        end(undefined);
        // A stream commits as it goes.
        throw asIndefinite(error);
      }
    },
    async return(value: unknown) {
      const result = end(value);
      // Even a stream that was never read has to be closed at its server.
      await iterator.next();
      return result;
    },
  };
  function end(value: unknown): IteratorReturnResult<unknown> {
    isOver = true;
    unlisten();
    stop.abort();
    return { done: true, value };
  }
  return iterator;
}

type Reply = Promise<unknown>;

async function iteratorIn(reply: Reply): Promise<Required<AsyncIterator<unknown>>> {
  const value = await reply;
  if (Symbol.asyncIterator in Object(value)) return value as Required<AsyncIterator<unknown>>;
  throw new KvorumError("bad-request", "The method is not an async generator. Await its result.");
}

const ITERATION = {
  [Symbol.asyncIterator](this: Reply): Reply {
    return this;
  },
  async next(this: Reply): Promise<unknown> {
    return (await iteratorIn(this)).next();
  },
  /** A stream that has failed to open has nothing to close. V8's `Array.fromAsync` would repeat a rejection for ever. */
  return(this: Reply, value: unknown): Promise<unknown> {
    return iteratorIn(this).then(
      (iterator) => iterator.return(value),
      () => ({ done: true, value }),
    );
  },
};

/** A caller without the class learns only from the reply whether the method streams, so it allows both uses. */
export const iterable = (reply: Reply): Reply => Object.assign(reply, ITERATION);

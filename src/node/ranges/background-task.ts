/**
 * Background tasks of many round trips, written as generators because the layers below the server use no
 * promises.
 */
import { type Backoff, delayAfter } from "../../core/backoff.ts";
import { binaryBytes } from "../../core/bytes.ts";
import type { GroupId } from "../../core/ids.ts";
import type { Millis } from "../../core/machine.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { Seen } from "../../core/seen.ts";
import type { Clock, Logger } from "../../core/world.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import { internalCall } from "../../data/shard/internal-call.ts";
import type { ReplyCallback } from "../api.ts";
import type { CatalogResult } from "../catalog/commands.ts";
import type { RangeCommand } from "../catalog/ranges.ts";

export interface BackgroundTaskHost {
  readonly clock: Clock;
  readonly logger: Logger;
  ask(group: GroupId, call: CommandCall, done: ReplyCallback): void;
  change(command: RangeCommand, done: (result: CatalogResult) => void): void;
}

/** A background task, which yields the operations that it waits for. */
export type BackgroundTask<T = void> = Generator<
  (host: BackgroundTaskHost, resume: () => void) => void,
  T,
  void
>;

type Word = Uint8Array | string | number;

const BACKOFF: Backoff = { base: 5, cap: 250 };
/** The failure with which the backoff reaches its cap. */
const WARN_AT_FAILURE = 7;

/** Runs a task, abandoning it at any point once it is no longer wanted. `ended` is called in either case. */
export function runBackgroundTask(
  host: BackgroundTaskHost,
  task: BackgroundTask,
  isWanted: () => boolean,
  ended: () => void,
): void {
  const resume = (): void =>
    host.clock.defer(() => {
      const step = isWanted() ? task.next() : task.return();
      if (step.done === true) ended();
      else step.value(host, resume);
    });
  resume();
}

export function* awaited<T>(
  start: (host: BackgroundTaskHost, done: (result: T) => void) => void,
): BackgroundTask<T> {
  let outcome: T;
  yield (host, resume) =>
    start(host, (result) => {
      outcome = result;
      resume();
    });
  return outcome!;
}

export function* rest(time: Millis): BackgroundTask {
  yield ({ clock }, resume) => void clock.setTimer(time, resume);
}

/** After a failure this only pauses: the next task is derived from the layout at that time. */
export function* change(command: RangeCommand): BackgroundTask {
  const { ok } = yield* awaited<CatalogResult>((host, done) => host.change(command, done));
  if (!ok) yield* rest(BACKOFF.cap);
}

export function ask(
  group: GroupId,
  name: string,
  ...words: readonly Word[]
): BackgroundTask<[Reply, Seen | null]> {
  const args = words.map((word) => (word instanceof Uint8Array ? word : binaryBytes(String(word))));
  return awaited((host, done) => host.ask(group, internalCall(name, ...args), (...answer) => done(answer)));
}

/** Asks until the shard answers. */
export function* insist<T extends Reply>(
  ...question: Parameters<typeof ask>
): BackgroundTask<[T, Seen | null]> {
  for (let failures = 1; ; failures++) {
    const [reply, seen] = yield* ask(...question);
    if (!(reply instanceof Failure)) return [reply as T, seen];
    if (failures === WARN_AT_FAILURE)
      yield ({ logger }, resume) => {
        logger.warn({ group: question[0], problem: reply.message }, "work on ranges waits for a shard");
        resume();
      };
    yield* rest(delayAfter(failures, BACKOFF));
  }
}

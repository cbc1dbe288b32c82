/**
 * The replies that are kept under idempotency keys. Each is a string of its own that expires, so
 * an object holds in memory only those of its open calls.
 *
 * ```
 * value = digest of the method and the arguments | answer | first run, as JSON
 * ```
 *
 * Only a passing error has a first run, which makes a retry run again. Kvorum 1.4 ignores it, and answers with the error.
 */
import {
  type Answer,
  bytesOfText,
  readAnswer,
  type Request,
  textOf,
  writeAnswer,
} from "../../../api/objects/messages.ts";
import { keptReplyKey } from "../../../api/objects/served.ts";
import { bytesOrNull } from "../../../api/types/replies.ts";
import { Operation, word } from "../../../client/calls/operation.ts";
import { RETRY_MS } from "../../../client/directory/remote.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { ByteReader, ByteWriter } from "../../../core/bytes.ts";
import { murmur128 } from "../../../core/encoding/hash64.ts";
import { failed, outcomeOf, threw } from "../network/answers.ts";
import { KEPT_REPLY_LIFETIME_MS } from "../options.ts";
import type { Backend } from "../base/backend.ts";

interface KeyedCall {
  readonly request: Request;
  readonly args: Uint8Array | null;
  readonly writes: { count: number };
  key: IdempotencyKey | null;
}

type KeyedObject = { readonly host: Backend; readonly name: string; resume(): void };

const digestOf = ({ request, args }: KeyedCall): string =>
  `${request.kind} ${encodeURIComponent(request.method)} ${murmur128(args!, 0).join()}`;

/** Only a method's own error is marked. A kept refusal is the opening of a stream. */
function markedAsStored(answer: Answer): Answer {
  const outcome = outcomeOf(answer);
  return outcome.ok || outcome.error.refused ? answer : threw({ ...outcome.error, stored: true });
}

/** Of a call that has failed after writing directly. */
export interface FirstRun {
  /** When it began, which is a part of the keys of its writes. */
  readonly at: number;
  /** The most writes that a run has made (`DirectWrites.count`). */
  readonly writes: number;
}

/** One key, which the open calls that have it share. */
export class IdempotencyKey {
  /** Undefined while it is read, and null if there is no reply. */
  value: Uint8Array | Error | null | undefined = undefined;
  users = 0;
  /** Set by `answerTo`, for a retry. */
  firstRun: FirstRun | null = null;
  readonly key: Uint8Array;
  readonly #onUnused: () => void;

  constructor(key: Uint8Array, onUnused: () => void) {
    this.key = key;
    this.#onUnused = onUnused;
  }

  /** Null if the call is to run. Throws if the reply cannot be read. */
  answerTo(task: KeyedCall): Answer | null {
    if (this.value === null) return null;
    if (this.value instanceof Error) throw this.value;
    const reader = new ByteReader(Uint8Array.from(this.value!));
    if (reader.binary() !== digestOf(task))
      return failed(
        "idempotency-mismatch",
        "The idempotency key was used for another method or other arguments.",
      );
    const answer = readAnswer(reader);
    if (reader.remaining === 0) return markedAsStored(answer);
    this.firstRun = JSON.parse(textOf(reader.bytes())) as FirstRun;
    const earlier = outcomeOf(answer);
    if (this.firstRun.writes > 0 || (!earlier.ok && earlier.error.isIndefinite)) task.writes.count++;
    return null;
  }

  /** Returns the write that has to commit with the call. */
  keep(task: KeyedCall, answer: Answer, firstRun?: FirstRun): Operation<unknown> {
    const writer = new ByteWriter();
    writer.binary(digestOf(task));
    writeAnswer(writer, answer);
    if (firstRun !== undefined) writer.bytes(bytesOfText(JSON.stringify(firstRun)));
    this.value = writer.finish();
    return new Operation(
      "write",
      "set",
      this.key,
      [this.value, word("PX"), word(KEPT_REPLY_LIFETIME_MS)],
      () => null,
    );
  }

  release(): void {
    if (--this.users === 0) this.#onUnused();
  }
}

/** Lasts as long as the loaded state: a server that keeps another reply changes the hash, and so fails its commits. */
export class KeptReplies {
  readonly #object: KeyedObject;
  readonly #keys = new Map<string, IdempotencyKey>();

  constructor(object: KeyedObject) {
    this.#object = object;
  }

  /** Sets `task.key`, and resumes the object once its value is known. */
  lookUp(task: KeyedCall): void {
    const { host, name } = this.#object;
    const text = task.request.idempotencyKey!;
    task.key?.release();
    task.key =
      this.#keys.get(text) ??
      new IdempotencyKey(host.names.inside(keptReplyKey(name, text)), () => this.#keys.delete(text));
    this.#keys.set(text, task.key);
    if (++task.key.users === 1) void this.#read(task.key);
  }

  async #read(entry: IdempotencyKey): Promise<void> {
    const { caller, names } = this.#object.host;
    while (entry.value === undefined && entry.users > 0 && !caller.driver.closed) {
      try {
        const reply = await caller.read(
          { kind: "keys", keyspace: names.keyspace, keys: [entry.key] },
          { kind: "command", name: "get", args: [entry.key] },
          { consistency: "linearizable" },
        );
        entry.value = bytesOrNull(reply);
      } catch (error) {
        if (isTransient(error)) await caller.driver.sleep(RETRY_MS);
        else entry.value = error as Error;
      }
      this.#object.resume();
    }
  }
}

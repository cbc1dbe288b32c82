/** Keeps what a run writes before its commit from taking effect twice (../SPEC.md, "Effects"). */
import { bytesOfText } from "../../../api/objects/messages.ts";
import type { WriteOptions } from "../../../client/calls/options.ts";
import type { Rerun, UserWrite } from "../../../client/calls/rerun.ts";
import type { Target } from "../../../client/machine/call.ts";
import { binaryString } from "../../../core/bytes.ts";
import { murmur128 } from "../../../core/encoding/hash64.ts";
import { isDefinite, KvorumError } from "../../../core/errors.ts";
import type { Reply } from "../../../core/reply.ts";
import type { CallKeys } from "../../classes/maker.ts";
import { MethodError } from "../../state/errors.ts";

/** Commands that a second run may give other values, such as a time from the clock, without adding to the first. */
const REPLACING = /^(set|hset|zadd|pexpire|zremrangebyscore|xtrim|queue\.schedule)$/;

export const idOf = (text: string): string =>
  murmur128(bytesOfText(text), 0)
    .map((part) => part.toString(36).padStart(7, "0"))
    .join("");

function keysOf(target: Target): string[] {
  if (target.kind === "keys") return target.keys.map((key) => binaryString(key));
  return target.kind === "shards" ? target.keys.map(({ key }) => binaryString(key)) : [];
}

/** What all runs of one task have in common. */
export interface Repetition {
  readonly id: string;
  /** For how long the task may run again. */
  readonly lifetime: number;
  /** Whether it also runs again as another call, for which the called objects have no stored replies. */
  readonly isKeyed: boolean;
}

export class DirectWrites implements Rerun, CallKeys {
  /** The writes that may have taken effect, and that only the identity of this run keeps from being added again. */
  count = 0;
  /** Null if another run need not make the same writes, as in background work. */
  readonly #repetition: Repetition | null;
  /** Counts all writes, until they have certainly changed nothing. */
  readonly #all: { count: number };
  readonly #beforeWrite: () => void;
  readonly #counts = new Map<string, number>();
  readonly #read = new Set<string>();

  constructor(repetition: Repetition | null, all: { count: number }, beforeWrite: () => void) {
    this.#all = all;
    this.#repetition = repetition;
    this.#beforeWrite = beforeWrite;
  }

  onRead(target: Target): void {
    if (this.#repetition !== null) for (const key of keysOf(target)) this.#read.add(key);
  }

  onOtherWrite(): void {
    this.#all.count++;
  }

  async write(write: UserWrite, send: (options: WriteOptions) => Promise<Reply>): Promise<Reply> {
    this.#all.count++;
    try {
      return await this.#write(write, send);
    } catch (error) {
      this.onFailed(error, false);
      throw error;
    }
  }

  async #write(write: UserWrite, send: (options: WriteOptions) => Promise<Reply>): Promise<Reply> {
    const { target, operation, kind, options, takesKey } = write;
    if (options.delivery === "at-least-once") return send(options);
    const calls = operation.kind === "command" ? [operation] : operation.calls;
    const keys = keysOf(target);
    const what = `The write ${calls[0]!.name} of ${JSON.stringify(keys[0])}`;
    if (!takesKey && (kind === "additive" || this.#repetition === null))
      this.refuse(what, "Use a keyspace that does not merge");
    if (!takesKey) return send(options);
    this.#onWrite();
    if (options.idempotencyKey !== undefined) return send(options);
    // A value that was computed from the key's old one would add to the first run's.
    const replaces =
      kind === "plain" &&
      calls.every(({ name }) => REPLACING.test(name)) &&
      !keys.some((key) => this.#read.has(key));
    const content = replaces
      ? [options.fence?.token, calls.map(({ args }) => args.map((arg) => murmur128(arg, 0)))]
      : [];
    const idempotencyKey = this.#nextKey(what, JSON.stringify([calls[0]!.name, keys[0], content]));
    if (!replaces) this.count++;
    try {
      return await send({
        ...options,
        delivery: "exactly-once",
        idempotencyKey,
        idempotencyLifetime: this.#repetition!.lifetime,
      });
    } catch (error) {
      if (!replaces) this.#uncount(error);
      if (!(error instanceof KvorumError) || error.code !== "idempotency-mismatch") throw error;
      throw new KvorumError(
        error.code,
        `${what} has taken effect with other arguments, in an earlier run of this method.`,
        "Write through writes(db), or only what is the same in every run.",
      );
    }
  }

  keyOfCall(keyspace: string, object: string, method: string, given: string | undefined): string | undefined {
    this.#onWrite();
    this.#all.count++;
    if (given === undefined) this.count++;
    if (given !== undefined || this.#repetition?.isKeyed === false) return given;
    const place = `${JSON.stringify(object)} in ${keyspace}`;
    return this.#nextKey(
      `The call ${method}() of ${place}, which this client does not know as readOnly,`,
      place,
    );
  }

  onFailed(error: unknown, isCounted: boolean): void {
    const hasFlag = error instanceof KvorumError || error instanceof MethodError;
    if (!hasFlag || (error.definite && error.code !== "idempotency-mismatch")) this.#all.count--;
    if (isCounted) this.#uncount(error);
  }

  #uncount(error: unknown): void {
    const mayHaveWritten =
      error instanceof KvorumError && (!isDefinite(error) || error.code === "idempotency-mismatch");
    if (!mayHaveWritten) this.count--;
  }

  refuse(what: string, step: string): never {
    throw new KvorumError(
      "bad-request",
      `${what} has no idempotency key, and would be repeated after a crash or a deploy. ${step}. ` +
        "If repeating it is harmless, wrap it in servedContext().repeatable(() => …).",
    );
  }

  #onWrite(): void {
    if (this.#repetition !== null) this.#beforeWrite();
  }

  /** Writes are numbered for each place, so that concurrent ones to different places may change their order. */
  #nextKey(what: string, place: string): string {
    if (this.#repetition === null) this.refuse(what, "Give it an idempotencyKey, or use send or writes(db)");
    const count = (this.#counts.get(place) ?? 0) + 1;
    this.#counts.set(place, count);
    return `kvorum:${idOf(`${this.#repetition.id} ${count} ${place}`)}`;
  }
}

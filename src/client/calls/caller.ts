/** Turns a call and its options into a promise: the bridge to the driver's callbacks. */
import { envelopeProblem, type IdempotencyEnvelope } from "../../api/envelope.ts";
import type { KeyspaceInfo } from "../../api/keyspaces.ts";
import type { ClientOperation } from "../../api/transport.ts";
import { arrayOf } from "../../api/types/replies.ts";
import { KvorumError } from "../../core/errors.ts";
import { ACKS, isMerging, promisesOf } from "../../core/replication/replications.ts";
import { NullArray, type Reply } from "../../core/reply.ts";
import type { ClientDriver } from "../driver.ts";
import type { CallSpec, Target } from "../machine/call.ts";
import type { Delivery, Repetition } from "../machine/outcome.ts";
import { currentRerun } from "./rerun.ts";
import { contexts } from "../process/contexts.ts";
import { encodeText } from "./utf8.ts";
import { fenceCheck } from "./fence.ts";
import { abortReason, KEEPS_OUTCOME, onAbort } from "./abort-signal.ts";
import { afterEarlierWrites } from "./earlier-writes.ts";
import { mergingRepetition, readProblem, writeProblem } from "./merging.ts";
import { nameText } from "./name-text.ts";
import type {
  Bounds,
  CallDefaults,
  OfAck,
  OfQuorum,
  ReadOptions,
  WriteOptions,
  Fence,
  WriteKind,
} from "./options.ts";

const DEFAULT_TIMEOUT_MS = 5_000;
/** The same limit that nodes apply. */
export const MAX_TIMEOUT_MS = 600_000;
const DEFAULT_LIFETIME_MS = 24 * 3_600_000;

/** For a write on behalf of other code than the running one, whose active span is not its parent. */
interface OfTrace {
  readonly traceparent?: string | undefined;
}

type OfClosed = Pick<CallSpec, "failsIfClosed" | "failsIfFull">;

export class Caller {
  readonly driver: ClientDriver;
  /** The keyspaces of the database, by name. */
  readonly handles: Map<string, object>;
  /** What `connect` returns. */
  database: object = {};
  readonly #defaults: CallDefaults;
  #isOfServer = false;

  constructor(driver: ClientDriver, defaults: CallDefaults, handles = new Map<string, object>()) {
    this.driver = driver;
    this.#defaults = defaults;
    this.handles = handles;
  }

  /**
   * The same client, for the requests of a server of objects. They may start in the context of a method, but never wait
   * for earlier writes as that method's requests do, since they are what commits those writes.
   */
  forServer(): Caller {
    const caller = new Caller(this.driver, this.#defaults, this.handles);
    caller.database = this.database;
    caller.#isOfServer = true;
    return caller;
  }

  get defaultTimeout(): number {
    return this.#defaults.timeout ?? DEFAULT_TIMEOUT_MS;
  }

  /** The trace context of the active span. */
  traceparent(): string | undefined {
    return this.#defaults.traceparent?.();
  }

  read(
    target: Target,
    operation: ClientOperation,
    options: ReadOptions & OfQuorum & OfClosed & Pick<CallSpec, "isUrgent"> = {},
  ): Promise<Reply> {
    if (!this.#isOfServer) currentRerun()?.onRead(target);
    const { hedgeAfter } = "hedgeAfter" in options ? options : this.#defaults;
    const merging = this.#mergingKeyspace(target);
    if (merging !== null) {
      const problem = readProblem(merging, operation, options);
      if (problem !== null) return refusal("contradiction", problem);
    }
    const { consistency = "linearizable", maxStaleness } =
      options.consistency === undefined ? this.#defaults : options;
    if (maxStaleness !== undefined && (consistency !== "stale" || !(maxStaleness >= 0))) {
      return refusal(
        "contradiction",
        'maxStaleness needs consistency: "stale", and is a number of milliseconds from 0.',
      );
    }
    return this.#submit(
      options,
      {
        target,
        operation,
        write: false,
        repetition: "read",
        // The client's default consistency does not apply to merging keyspaces, which have only one read
        // mode.
        consistency: merging === null ? consistency : "stale",
        maxStaleness: merging === null ? (maxStaleness ?? null) : null,
        quorum: options.quorum ?? null,
        ack: null,
        idempotency: null,
        hedgeAfter: hedgeAfter ?? null,
        failsIfClosed: options.failsIfClosed,
        isUrgent: options.isUrgent === true,
      },
      merging ? null : (timeout) => this.read(target, operation, { ...options, timeout }),
    );
  }

  /** For a write that the user's code has asked for. A caller that awaits first looks `rerun` up before that. */
  writeOnce(
    target: Target,
    operation: ClientOperation,
    kind: WriteKind,
    options: WriteOptions = {},
    rerun = currentRerun(),
  ): Promise<Reply> {
    if (rerun === undefined || kind === "harmless") return this.write(target, operation, kind, options);
    const takesKey = this.#mergingKeyspace(target) === null;
    return rerun.write({ target, operation, kind, options, takesKey }, (keyed) =>
      this.write(target, operation, kind, keyed),
    );
  }

  write(
    target: Target,
    operation: ClientOperation,
    kind: WriteKind,
    options: WriteOptions & OfQuorum & OfAck & OfTrace & OfClosed = {},
  ): Promise<Reply> {
    const { delivery, idempotencyKey, idempotencyLifetime, ack } = options;
    if (ack !== undefined) {
      const keyspace = this.#keyspace(target);
      if (keyspace !== undefined && promisesOf(keyspace.replication).acks !== true) {
        const { name, replication } = keyspace;
        return refusal(
          "contradiction",
          `"${name}" is replicated by ${replication}: what its writes wait for cannot be chosen. Leave ack out.`,
        );
      }
      if (!ACKS.includes(ack)) return refusal("bad-request", `ack is one of ${ACKS.join(", ")}.`);
    }
    const merging = this.#mergingKeyspace(target);
    if (merging !== null) {
      const problem = writeProblem(merging, operation, kind, options);
      if (problem !== null) return refusal("contradiction", problem);
    }
    if (idempotencyKey === undefined ? idempotencyLifetime !== undefined : isRepeatedOtherwise(delivery)) {
      return refusal(
        "contradiction",
        "An idempotency key needs exactly-once delivery, and a lifetime needs a key.",
      );
    }
    if (options.fence !== undefined && target.kind === "keys") {
      const { fence, ...others } = options;
      return this.#writeFenced(target, operation, fence, kind, others);
    }
    let idempotency: IdempotencyEnvelope | null = null;
    if (idempotencyKey !== undefined) {
      const key = encodeText(nameText(idempotencyKey, "An idempotency key"));
      idempotency = { kind: "idempotency", key, lifetime: idempotencyLifetime ?? DEFAULT_LIFETIME_MS };
      const problem = envelopeProblem(idempotency);
      if (problem !== null) return refusal("bad-request", problem);
    }
    const repetition =
      merging !== null
        ? mergingRepetition(kind, delivery)
        : idempotency === null
          ? this.#repetition(kind, delivery)
          : "exactly-once";
    if (repetition === null) {
      return refusal("contradiction", "A write that depends on a version cannot be at-least-once.");
    }
    return this.#submit(
      options,
      {
        target,
        operation,
        write: true,
        repetition,
        consistency: merging === null ? "linearizable" : "stale",
        maxStaleness: null,
        quorum: options.quorum ?? null,
        ack: ack ?? null,
        idempotency,
        hedgeAfter: null,
        failsIfClosed: options.failsIfClosed,
        failsIfFull: options.failsIfFull,
      },
      merging ? null : (timeout) => this.write(target, operation, kind, { ...options, timeout }),
    );
  }

  async #writeFenced(
    { keyspace, keys }: Extract<Target, { kind: "keys" }>,
    operation: ClientOperation,
    fence: Fence,
    kind: WriteKind,
    options: WriteOptions,
  ): Promise<Reply> {
    const check = fenceCheck(fence);
    const isSingle = operation.kind === "command";
    const { watched, calls } = isSingle ? { watched: [], calls: [operation] } : operation;
    const placed = [{ keyspace: null, key: check.args[0]! }, ...keys.map((key) => ({ keyspace, key }))];
    const reply = await this.write(
      { kind: "shards", keys: placed, decider: keys[0]! },
      { kind: "transaction", watched, calls: [check, ...calls] },
      kind,
      options,
    );
    if (reply instanceof NullArray) return reply;
    return isSingle ? arrayOf(reply)[1]! : arrayOf(reply).slice(1);
  }

  /** Looks in the newest topology, since the keyspace may have been recreated after it was declared. */
  #keyspace(target: Target): KeyspaceInfo | undefined {
    if (target.kind === "shards") return undefined;
    return this.driver.topology?.keyspaces.find(({ name, shardList }) =>
      target.kind === "keys"
        ? name === target.keyspace
        : shardList.some(({ group }) => group === target.group),
    );
  }

  #mergingKeyspace(target: Target): KeyspaceInfo | null {
    const found = this.#keyspace(target);
    return found !== undefined && isMerging(found.replication) ? found : null;
  }

  #repetition(kind: WriteKind, asked: Delivery | undefined): Repetition | null {
    if (kind === "harmless") return "read";
    const delivery = asked ?? this.#defaults.delivery ?? "exactly-once";
    if (kind !== "conditional" || delivery !== "at-least-once") return delivery;
    return asked === undefined ? "exactly-once" : null;
  }

  /** `anew` repeats the call if its keyspace has meanwhile migrated to a merging protocol. */
  #submit(
    bounds: Bounds & OfTrace,
    call: Omit<CallSpec, "deadline">,
    anew: ((timeout: number) => Promise<Reply>) | null,
  ): Promise<Reply> {
    const earlierWrites = this.#isOfServer ? undefined : contexts.earlierWrites?.();
    if (earlierWrites === undefined) return this.#send(bounds, call, anew);
    const traced = { traceparent: this.traceparent(), ...bounds };
    return afterEarlierWrites(() => this.#send(traced, call, anew), earlierWrites);
  }

  #send(
    bounds: Bounds & OfTrace,
    call: Omit<CallSpec, "deadline">,
    anew: ((timeout: number) => Promise<Reply>) | null,
  ): Promise<Reply> {
    const { driver } = this;
    const { timeout = this.defaultTimeout, signal } = bounds;
    if (!(timeout > 0 && timeout <= MAX_TIMEOUT_MS)) {
      return refusal("bad-request", `A timeout must be above 0 and at most ${MAX_TIMEOUT_MS} ms.`);
    }
    if (signal?.aborted === true) return refusal("aborted", abortReason(signal));
    return new Promise((resolve, reject) => {
      const traceparent = Object.hasOwn(bounds, "traceparent") ? bounds.traceparent : this.traceparent();
      // Subscribe first: the call may settle before `submit` returns.
      const unlisten = onAbort(signal, () => driver.abort(id, abortReason(signal!), KEEPS_OUTCOME in bounds));
      const spec = Object.assign(call, { deadline: driver.clock.now() + timeout, traceparent });
      const id = driver.submit(spec, (outcome) => {
        unlisten();
        if (outcome.ok) resolve(outcome.reply);
        else if (anew && outcome.error.code === "contradiction" && this.#mergingKeyspace(call.target))
          resolve(anew(Math.max(1, spec.deadline - driver.clock.now())));
        else reject(outcome.error);
      });
    });
  }
}

const isRepeatedOtherwise = (delivery: Delivery | undefined): boolean =>
  delivery !== undefined && delivery !== "exactly-once";

const refusal = (code: "aborted" | "bad-request" | "contradiction", detail: string): Promise<never> =>
  Promise.reject(new KvorumError(code, detail));

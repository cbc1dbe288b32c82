/**
 * A simulated application with a typed client (the real machine and driver of `src/client`). Its user aborts
 * calls, sets deadlines that are too short, and sometimes restarts it; its network loses and duplicates
 * messages and breaks connections.
 */
import type { CommandName } from "../../api/command-ids.ts";
import type { ClientOperation } from "../../api/transport.ts";
import { ClientDriver } from "../../client/driver.ts";
import type { CallSpec, Target } from "../../client/machine/call.ts";
import type { Outcome } from "../../client/machine/outcome.ts";
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { ERRORS, type KvorumError } from "../../core/errors.ts";
import type { Ack } from "../../core/replication/machine.ts";
import { Failure, NULL_ARRAY, type Reply } from "../../core/reply.ts";
import type { DatabaseCall, DatabaseWatch } from "../../data/engine/database-call.ts";
import { type Outcome as Replies, readWatched } from "../operations/carry-out.ts";
import type { SimulatedCluster } from "../simulated-cluster.ts";
import type { SimulatedRandom } from "../simulated-random.ts";
import { type PlannedOperation, watchOf } from "../operations/workload.ts";
import { drawClientNetwork } from "./client-network.ts";
import { SimulatedClientTransport } from "./simulated-client-transport.ts";

const MIN_TIMEOUT_MS = 50;
const MAX_TIMEOUT_MS = 10_000;
const ABORTED = 0.03;
const RESTARTED = 0.01;
const HEDGED = 0.3;
/** The fraction of exactly-once writes that use an idempotency key instead of the client's session. */
const KEYED = 0.2;
const KEY_LIFETIME_MS = 3_600_000;
/** How often a caller with an idempotency key retries after an unknown outcome. */
const KEYED_REPETITIONS = 2;

export class TypedClient {
  readonly #cluster: SimulatedCluster;
  readonly #random: SimulatedRandom;
  readonly #name: string;
  readonly #ack: Ack | null;
  readonly #usesKeys: boolean;
  #incarnation = 0;
  #transport!: SimulatedClientTransport;
  #driver!: ClientDriver;
  #healed = false;
  #keys = 0;

  /**
   * `ack`: the acknowledgement level of each write; null: the keyspace's default. `usesKeys`: idempotency
   * keys.
   */
  constructor(
    cluster: SimulatedCluster,
    random: SimulatedRandom,
    name: string,
    ack: Ack | null,
    usesKeys: boolean,
  ) {
    this.#usesKeys = usesKeys;
    this.#ack = ack;
    this.#cluster = cluster;
    this.#random = random;
    this.#name = name;
    this.#start();
  }

  /** The session for read-your-writes. A restarted client has a new one. */
  get session(): string {
    return `${this.#name}.${this.#incarnation}`;
  }

  /** Ends the network's faults, and the users' aborts and short deadlines. */
  heal(): void {
    this.#healed = true;
    this.#transport.heal();
  }

  /** Operations may run concurrently. Calls back once. */
  execute(operation: PlannedOperation, done: (replies: Replies) => void): void {
    const watch = watchOf(operation);
    const settled = (replies: Replies): void => {
      done(replies);
      this.#restartPerhaps();
    };
    if (watch === null) this.#submit(operation, [], settled);
    else
      readWatched(
        watch,
        (call, then) => this.#read(operation, call, then),
        (calls, watched) => this.#submit({ ...operation, calls }, watched, settled),
        settled,
      );
  }

  #start(): void {
    this.#incarnation++;
    const random = this.#random.fork(this.#incarnation);
    const faults = drawClientNetwork(random.fork("faults"));
    this.#transport = new SimulatedClientTransport(this.#cluster, random.fork("network"), faults);
    if (this.#healed) this.#transport.heal();
    const { scheduler } = this.#cluster;
    const clock = {
      now: () => scheduler.now(),
      setTimer: (delay: number, fire: () => void) => scheduler.after(delay, fire),
    };
    this.#driver = new ClientDriver(
      this.#transport,
      { clock, random: random.fork("machine") },
      {
        attemptTimeout: random.between(30, 1_500),
        maxInFlight: random.pick([1, 2, 512]),
        outage: random.between(50, 1_500),
        ...this.#cluster.drawReach(random),
      },
    );
  }

  /**
   * Sometimes restarts the client. Its other users' pending calls settle with what is known and are never
   * retried.
   */
  #restartPerhaps(): void {
    if (this.#healed || !this.#random.chance(RESTARTED)) return;
    this.#driver.close();
    this.#start();
  }

  /** Reads in a separate call, as an application would. */
  #read(operation: PlannedOperation, call: DatabaseCall, then: (reply: Reply) => void): void {
    this.#submit({ ...operation, calls: [call], repetition: "read" }, [], (replies) => {
      const reply = replies?.[0] ?? null;
      then(reply instanceof Failure ? definitely(reply) : reply);
    });
  }

  #submit(
    operation: PlannedOperation,
    watched: readonly DatabaseWatch[],
    done: (replies: Replies) => void,
  ): void {
    const random = this.#random;
    const { calls, repetition = "at-most-once", consistency = "linearizable", maxStaleness } = operation;
    const isTransaction = calls.length > 1 || watched.length > 0;
    const write = isTransaction || calls[0]!.spec.access === "write";
    const isKeyed = repetition === "exactly-once" && random.chance(KEYED) && this.#usesKeys;
    const call: Omit<CallSpec, "deadline"> = {
      target: targetOf(operation, watched),
      operation: isTransaction
        ? {
            kind: "transaction",
            calls: calls.map(named),
            watched,
            ...(operation.decider !== undefined && { mode: "atomic" }),
          }
        : single(calls[0]!),
      write,
      repetition,
      consistency,
      maxStaleness: maxStaleness ?? null,
      quorum: null,
      ack: write ? this.#ack : null,
      idempotency: isKeyed ? { kind: "idempotency", key: this.#newKey(), lifetime: KEY_LIFETIME_MS } : null,
      hedgeAfter: repetition === "read" && random.chance(HEDGED) ? random.between(1, 200) : null,
    };
    let left = isKeyed ? KEYED_REPETITIONS : 0;
    let inDoubt = false;
    const attempt = (): void =>
      this.#call(call, (outcome) => {
        if (outcome.ok) done(repliesOf(outcome.reply, isTransaction));
        else if (outcome.error.definite) done([inDoubt ? UNKNOWN : failureOf(outcome.error)]);
        else if (left-- > 0) {
          inDoubt = true;
          attempt();
        } else done([failureOf(outcome.error)]);
      });
    attempt();
  }

  #call(call: Omit<CallSpec, "deadline">, done: (outcome: Outcome) => void): void {
    const random = this.#random;
    const driver = this.#driver;
    const { scheduler } = this.#cluster;
    const isHasty = !this.#healed && random.chance(0.3);
    const timeout = isHasty ? random.between(MIN_TIMEOUT_MS, MAX_TIMEOUT_MS / 10) : MAX_TIMEOUT_MS / 3;
    const id = driver.submit({ deadline: scheduler.now() + timeout, ...call }, done);
    if (!this.#healed && random.chance(ABORTED))
      scheduler.after(random.between(0, 100), () => driver.abort(id, "the user left"));
  }

  #newKey(): Uint8Array {
    return new TextEncoder().encode(`${this.session} ${++this.#keys}`);
  }
}

const named = ({ spec, args }: DatabaseCall) => ({ name: spec.name as CommandName, args });

const single = (call: DatabaseCall): ClientOperation => ({ kind: "command", ...named(call) });

function targetOf({ calls, decider }: PlannedOperation, watched: readonly DatabaseWatch[]): Target {
  const keys = calls.flatMap(({ spec, args }) => spec.keys(args).map((position) => args[position]!));
  const keyspace = binaryString(keys[0]!).split(":")[0]!;
  for (const { key } of watched) keys.push(key);
  if (decider === undefined || keys.length === 1) return { kind: "keys", keyspace, keys };
  return { kind: "shards", keys: keys.map((key) => ({ keyspace, key })), decider: binaryBytes(decider) };
}

function repliesOf(reply: Reply, isTransaction: boolean): Replies {
  if (!isTransaction) return [reply];
  return reply === NULL_ARRAY ? null : (reply as readonly Reply[]);
}

const failureOf = ({ code, message }: KvorumError): Failure => new Failure(message, code);

const UNKNOWN = new Failure(`UNKNOWN ${ERRORS.unknown.sentence}`, "unknown");

/** Makes a read's failure definite: nothing was written, whatever happened to the read. */
const definitely = (failure: Failure): Failure => new Failure(failure.message, "no-leader");

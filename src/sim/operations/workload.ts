/**
 * The workload interface: client operations, both as history events and as commands. Simulated and real
 * clusters share the workloads.
 */
import type { Call, KeyedCall } from "../../api/types/call.ts";
import * as keyCalls from "../../api/types/key/calls.ts";
import * as stringCalls from "../../api/types/string/calls.ts";
import type { Repetition } from "../../client/machine/outcome.ts";
import { invariant } from "../../core/assert.ts";
import { binaryBytes, ON_HEAP_BYTES } from "../../core/bytes.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Conflicts, Consistency } from "../../core/replication/replications.ts";
import type { Reply } from "../../core/reply.ts";
import type { DatabaseCall } from "../../data/engine/database-call.ts";
import { findCommand } from "../../data/shard/command-table.ts";
import type { Actor, ActorContext } from "./actor.ts";
import type { Damage } from "../checkers/consistency/merging.ts";
import type { ModelName } from "../checkers/consistency/object-kinds.ts";
import type { Verdict } from "../checkers/verdict.ts";
import type { HistoryKey, HistoryValue, Operation } from "../history/event.ts";

/** Keys that are read first, and must not change until the commit: WATCH, GET, MULTI, EXEC. */
export interface Watch {
  readonly keys: readonly string[];
  /** Computes the calls from the keys' values, replacing the operation's own. Null: do nothing. */
  calls(texts: readonly (string | null)[]): readonly DatabaseCall[] | null;
}

/** One operation of a client. */
export interface PlannedOperation {
  readonly f: string;
  readonly key: HistoryKey;
  readonly value: HistoryValue;
  /** One command; or several that take effect as one, as between MULTI and EXEC. */
  readonly calls: readonly DatabaseCall[];
  /** Carried out only while the key holds this text (null: does not exist): the simplest `watch`. */
  readonly guard?: { readonly key: string; readonly expected: string | null };
  readonly watch?: Watch;
  /**
   * For the typed client: its keys lie in any shards, it commits as `db.transaction` does, and this key's
   * shard decides.
   */
  readonly decider?: string;
  /** Converts the replies, one per call, to the history's output. Null replies: the guard did not hold. */
  output(replies: readonly Reply[] | null): HistoryValue;
  /**
   * In a simulation: run by the typed client with this delivery guarantee. Default: sent once to some node.
   */
  readonly repetition?: Repetition;
  /** For reads of the typed client. Default linearizable. */
  readonly consistency?: Consistency;
  /** For stale reads of the typed client, in milliseconds. */
  readonly maxStaleness?: number;
  /** The version of the key that was read, or that was made. */
  version?(replies: readonly Reply[]): number;
  /**
   * An event that may happen by itself at any time after the invocation, such as an expiry. It enters the
   * history as an operation of unknown outcome.
   */
  readonly aftermath?: { readonly f: string; readonly key: HistoryKey; readonly value: HistoryValue };
}

/** A workload's random source. */
export interface RandomSource {
  /** Uniform in [0, 1). */
  next(): number;
}

/** The conditions of a run, for checkers whose guarantees depend on them. */
export interface Circumstances {
  readonly damage: Damage;
  /** Whether every read sees all previously acknowledged writes: R + W > N, without stand-ins. */
  readonly fresh: boolean;
  /** The maximum skew between two wall clocks at this time, in milliseconds. */
  clocksApart(at: Millis): Millis;
  /** How late a deadline at this time may fire in true time, in milliseconds. */
  lateness(at: Millis): Millis;
}

/** Nothing was lost, and nothing is promised beyond what every keyspace does. */
export const ORDINARY: Circumstances = {
  damage: { lostDisks: 0, copies: 1 },
  fresh: false,
  clocksApart: () => 0,
  lateness: () => 0,
};

export interface Workload {
  readonly name: string;
  /** Which object its history is checked as; null when only `verdicts` judges it. */
  readonly model: ModelName | null;
  /** The conflict policy that the workload's keyspace needs. */
  readonly conflicts?: Conflicts;
  readonly placement?: "range";
  /** The keys of its history. */
  readonly keys: readonly HistoryKey[];
  /** Milliseconds between two operations of one client, on average. */
  readonly pause: number;
  /** `unique` is a number that no other operation of the run gets. */
  plan(random: RandomSource, unique: number): PlannedOperation;
  /** In a simulation, each client has one such actor beside it. */
  actor?(context: ActorContext): Actor;
  /**
   * Reads all there is to know of a key; done for every key through every node once everything has healed.
   */
  lastRead(key: HistoryKey): PlannedOperation;
  /**
   * A final read of every key by every typed client session, to check that no session is stuck on what it has
   * seen.
   */
  lastOfSession?(key: HistoryKey): PlannedOperation;
  /** Further checks of a complete history, beyond linearizability and lost writes. */
  verdicts?(operations: readonly Operation[], circumstances: Circumstances): readonly Verdict[];
  /** In a simulation, one roaming watcher follows each of these prefixes. */
  readonly watched?: readonly string[];
  /** Its checkers also hold in keyspaces that may lose acknowledged writes. */
  readonly toleratesLoss?: boolean;
  /** In the end, all replicas of a simulated shard must hold the same records. */
  readonly comparesReplicas?: boolean;
  /** The size of the largest values. Default: small ones. */
  readonly valueBytes?: number;
  /** Milliseconds that must pass, without operations, before the last reads. */
  readonly settle?: number;
}

/** `prefix` comes before every key: `name:` puts them into the keyspace `name`. */
export type MakeWorkload = (prefix: string) => Workload;

const ASCII = /^[ -~]*$/;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** For commands that have no call in `api/types`, because only Redis clients send them. */
export function commandCall(name: string, ...args: readonly string[]): DatabaseCall {
  const spec = findCommand(name);
  invariant(spec !== undefined, `there is a command ${name}`);
  return { spec, args: args.map(bytesOf), database: 0 };
}

/** The command of a call from `api/types`, on a key. */
export function commandOf(key: string, call: Call<unknown> | KeyedCall<unknown>): DatabaseCall {
  return {
    spec: commandCall(call.name).spec,
    args: "args" in call ? call.args : [bytesOf(key), ...call.rest],
    database: 0,
  };
}

export const getCommand = (key: HistoryKey): DatabaseCall => commandOf(String(key), stringCalls.get());

export const setCommand = (key: string, text: string, options?: stringCalls.SetOptions): DatabaseCall =>
  commandOf(key, stringCalls.set(bytesOf(text), options));

export const deleteCommand = (key: string): DatabaseCall => commandOf(key, keyCalls.remove());

export const versionCommand = (key: HistoryKey): DatabaseCall => commandOf(String(key), keyCalls.version());

/** An operation of one command. `output` converts its reply for the history; default: to null. */
export const operationOf = (
  f: string,
  key: HistoryKey,
  value: HistoryValue,
  call: DatabaseCall,
  output: (reply: Reply) => HistoryValue = () => null,
): PlannedOperation => ({ f, key, value, calls: [call], output: (replies) => output(replies![0]!) });

/** The encoder allocates outside of V8's heap, which costs a short text ten times as much as copying it. */
const bytesOf = (text: string): Uint8Array =>
  text.length <= ON_HEAP_BYTES && ASCII.test(text) ? binaryBytes(text) : encoder.encode(text);

/** A bulk string; null when there is none. */
export const textOf = (reply: Reply | undefined): string | null =>
  reply instanceof Uint8Array ? decoder.decode(reply) : null;

/** The keys k0, k1, … behind a prefix. */
export const numberedKeys = (prefix: string, count: number): readonly string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}k${i}`);

export function pick<T>(random: RandomSource, items: readonly T[]): T {
  return items[Math.floor(random.next() * items.length)]!;
}

/** Picks `count` distinct items. */
export function pickSeveral<T>(random: RandomSource, items: readonly T[], count: number): T[] {
  const left = [...items];
  return Array.from({ length: count }, () => left.splice(Math.floor(random.next() * left.length), 1)[0]!);
}

/** Null if the operation reads nothing before its calls. */
export function watchOf({ watch, guard, calls }: PlannedOperation): Watch | null {
  if (guard === undefined) return watch ?? null;
  return { keys: [guard.key], calls: ([text]) => (text === guard.expected ? calls : null) };
}

/** Sent to some node once, or by the typed client until it has an answer. */
export function byEitherClient(
  random: RandomSource,
  operation: PlannedOperation,
  decider: string,
): PlannedOperation {
  if (random.next() < 0.6) return operation;
  const { calls, watch } = operation;
  const isRead = watch === undefined && calls.length === 1 && calls[0]!.spec.access === "read";
  return { ...operation, repetition: isRead ? "read" : "exactly-once", decider };
}

const OPERATIONS_PER_GENERATION = 150;

/**
 * Switches to fresh keys periodically, so that values stay short and a history grows linearly with its
 * operations.
 */
export class Generations {
  /** The prefixes of all generations so far. */
  readonly prefixes: string[] = [];
  readonly #prefix: string;

  constructor(prefix: string) {
    this.#prefix = prefix;
    this.prefixOf(0);
  }

  prefixOf(unique: number): string {
    const generation = Math.floor(unique / OPERATIONS_PER_GENERATION);
    return (this.prefixes[generation] ??= `${this.#prefix}${generation}.`);
  }
}

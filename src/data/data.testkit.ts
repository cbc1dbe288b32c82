/** A shard in memory for tests: records in maps, commands in words, ranges loaded on demand. */
import type { Envelope } from "../api/envelope.ts";
import type { WatchedKey } from "../api/operation.ts";
import { binaryBytes, binaryString } from "../core/bytes.ts";
import { type LoadedRange, type RangeRequest, type RecordWriter, selectRange } from "../core/records.ts";
import { Double, Failure, MapReply, NullArray, SetReply, Status, type Reply } from "../core/reply.ts";
import { SINCE } from "../core/versions.ts";
import { PEER_VERSION } from "../core/world.ts";
import type { CommandCall } from "./engine/contract.ts";
import type { Operation } from "./engine/log/batch.ts";
import { DEFAULT_HISTORY_LIMITS, type HistoryLimits } from "./engine/state/history.ts";
import { ShardMachine, type ReadStep, type RunStep } from "./shard/apply.ts";
import { BatchBuilder, decodeBatch } from "./shard/batch-codec.ts";
import { findCommand } from "./shard/command-table.ts";

/** Throws on whatever the contract of `RecordWriter` forbids. */
export class MapRecords implements RecordWriter {
  readonly spaces = new Map<string, Map<string, Uint8Array>>();
  readonly dropped = new Set<string>();

  get(space: string, id: string): Uint8Array | undefined {
    this.#refuseDropped(space);
    return this.spaces.get(space)?.get(id);
  }

  firstByte(space: string, id: string): number {
    const value = this.get(space, id);
    return value === undefined ? -1 : (value[0] ?? 0);
  }

  put(space: string, id: string, value: Uint8Array): void {
    this.#refuseDropped(space);
    const records = this.spaces.get(space) ?? new Map<string, Uint8Array>();
    this.spaces.set(space, records.set(id, value));
  }

  delete(space: string, id: string): void {
    this.#refuseDropped(space);
    const records = this.spaces.get(space);
    records?.delete(id);
    if (records?.size === 0) this.spaces.delete(space);
  }

  drop(space: string): void {
    this.#refuseDropped(space);
    this.spaces.delete(space);
    this.dropped.add(space);
  }

  load(request: RangeRequest): LoadedRange {
    const { space, from, to } = request;
    this.#refuseDropped(space);
    const ids = [...(this.spaces.get(space)?.keys() ?? [])]
      .filter((id) => id >= from && (to === undefined || id < to))
      .sort();
    return selectRange(
      request,
      ids.map((id) => ({ id, value: this.spaces.get(space)!.get(id)! })),
    );
  }

  /** A copy, as a snapshot would be. */
  snapshot(): MapRecords {
    const copy = new MapRecords();
    for (const [space, records] of this.spaces) {
      for (const [id, value] of records) copy.put(space, id, Uint8Array.from(value));
    }
    for (const space of this.dropped) copy.dropped.add(space);
    return copy;
  }

  /** Everything, comparable with `toEqual`. */
  dump(): Record<string, string> {
    const all: Record<string, string> = {};
    for (const [space, records] of this.spaces) {
      for (const [id, value] of records) all[`${space}/${id}`] = binaryString(value);
    }
    return all;
  }

  #refuseDropped(space: string): void {
    if (this.dropped.has(space)) throw new Error(`dropped space used again: ${JSON.stringify(space)}`);
  }
}

export type Word = string | number | Uint8Array;

export function bytes(word: Word): Uint8Array {
  return typeof word === "object" ? word : binaryBytes(String(word));
}

/** A call in words: `call("SET", "a", 1)`. */
export function call(name: string, ...words: readonly Word[]): CommandCall {
  const spec = findCommand(name.toLowerCase());
  if (spec === undefined) throw new Error(`no command ${name}`);
  return { spec, args: words.map(bytes) };
}

/** A reply as plain data: bulk strings as strings, errors as `{ error }`, statuses as `{ status }`. */
export type Plain =
  | null
  | number
  | bigint
  | boolean
  | string
  | readonly Plain[]
  | { readonly [kind: string]: Plain };

export function plain(reply: Reply): Plain {
  if (reply instanceof Uint8Array) return binaryString(reply);
  if (reply instanceof Failure) return { error: reply.message };
  if (reply instanceof Status) return { status: reply.text };
  if (reply instanceof Double) return { double: reply.value };
  if (reply instanceof NullArray) return { nullArray: true };
  if (reply instanceof SetReply) return { set: reply.members.map(plain) };
  if (reply instanceof MapReply) return { map: reply.pairs.map((pair) => pair.map(plain)) };
  return reply !== null && typeof reply === "object" ? reply.map(plain) : reply;
}

export class Shard {
  readonly records: MapRecords;
  readonly machine: ShardMachine;
  /** The proposer's clock. */
  time = 1_700_000_000_000;
  seed = 1;
  clusterVersion = PEER_VERSION;
  maxValueBytes = 1 << 20;
  /** What commands announced. */
  readonly expiries: number[] = [];
  /** The payload of every batch so far, for replaying. */
  readonly log: Uint8Array[] = [];
  readonly #builder = new BatchBuilder();

  constructor(
    records = new MapRecords(),
    meta?: Uint8Array,
    history: HistoryLimits = DEFAULT_HISTORY_LIMITS,
  ) {
    this.records = records;
    const noteExpiry = (at: number): void => void this.expiries.push(at);
    const options = { noteExpiry, history };
    this.machine = new ShardMachine(records, meta === undefined ? options : { ...options, meta });
  }

  /** Runs one command, writes through the log and reads beside it, as a node would. */
  run(name: string, ...words: readonly Word[]): Plain {
    const asked = call(name, ...words);
    return plain(asked.spec.access === "read" ? this.read(asked) : this.write(asked)[0]!);
  }

  /** Runs a command as beside nodes of 1.4.0, so that a new hash has a record for each field. */
  runUnpacked(name: string, ...words: readonly Word[]): Plain {
    const { clusterVersion } = this;
    this.clusterVersion = Math.min(clusterVersion, SINCE.packedHashes - 1);
    const reply = this.run(name, ...words);
    this.clusterVersion = clusterVersion;
    return reply;
  }

  /** Runs calls as one batch. */
  write(...calls: readonly CommandCall[]): readonly Reply[] {
    for (const each of calls) this.#builder.add({ kind: "command", ...each });
    return this.#commit();
  }

  transaction(calls: readonly CommandCall[], watched: readonly WatchedKey[] = []): Plain {
    this.#builder.add({ kind: "transaction", calls, watched });
    return plain(this.#commit()[0]!);
  }

  /** Any operation, as a batch of its own. */
  order(operation: Operation): Plain {
    this.#builder.add(operation);
    return plain(this.#commit()[0]!);
  }

  /** Each in the envelope, as one batch. */
  deliver(envelope: Envelope, ...calls: readonly CommandCall[]): readonly Reply[] {
    for (const each of calls) this.#builder.add({ kind: "command", ...each, envelope });
    return this.#commit();
  }

  deliverTransaction(
    envelope: Envelope,
    calls: readonly CommandCall[],
    watched: readonly WatchedKey[] = [],
  ): Plain {
    this.#builder.add({ kind: "transaction", calls, watched, envelope });
    return plain(this.#commit()[0]!);
  }

  /** `now`: of the reader's clock. What it takes to have expired, the log is told first, as a leader does. */
  read(asked: CommandCall, now?: number): Reply {
    let step: ReadStep = this.machine.read(asked, undefined, now);
    if (step.type === "load") {
      step = this.machine.read(
        asked,
        step.requests.map((request) => this.records.load(request)),
        now,
      );
    }
    while (step.type === "pause") step = step.next();
    if (step.type === "early") {
      this.time = Math.max(this.time, step.time);
      this.#commit();
      return this.read(asked, now);
    }
    if (step.type !== "done") throw new Error("a read asked twice");
    return step.reply;
  }

  /** Applies the payload of a batch. */
  apply(payload: Uint8Array): readonly Reply[] {
    this.log.push(payload);
    const run = this.machine.start(decodeBatch(payload));
    let step: RunStep = run.next();
    while (step.type !== "done")
      step = run.next(
        step.type === "load" ? step.requests.map((request) => this.records.load(request)) : undefined,
      );
    return step.replies;
  }

  watch(key: string): WatchedKey {
    return { key: bytes(key), version: this.read(call(".version", key)) as number };
  }

  #commit(): readonly Reply[] {
    return this.apply(
      this.#builder.finish({
        time: this.time,
        seed: this.seed++,
        maxValueBytes: this.maxValueBytes,
        clusterVersion: this.clusterVersion,
      }),
    );
  }
}

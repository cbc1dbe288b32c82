/**
 * One node that runs the machine as a host must, on a disk that forgets what was not synced. Everything passes
 * through the codec.
 */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { type NodeId, writeId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { type Acceptors, type Interpreter, NEVER } from "../../core/replication/per-key.ts";
import { paxosCodec } from "./codec.ts";
import { born, unapplied } from "./journal.ts";
import { type Effect, type Entry, heapOf, type Input, type Load, type Slot } from "./messages.ts";
import { Paxos } from "./paxos.ts";
import type { PaxosOptions } from "./context.ts";

/** What a command has left, or what `del` has removed. */
export interface Seen {
  readonly words: readonly string[];
  readonly version: number;
}

/** Keys hold lists of words. Commands: `get`, `del`, and any other word, which is appended. */
export const wordLists = (onDelete?: (words: readonly string[]) => void): Interpreter<string, Seen> => ({
  isRead: (command) => command === "get",
  run(_key, content, commands) {
    let words = content.bytes.length === 0 ? [] : binaryString(content.bytes).split(",");
    let { version } = content;
    const results = commands.map((command) => {
      if (command === "get") return { words, version };
      const seen = { words: command === "del" ? words : [...words, command], version: ++version };
      if (command === "del") onDelete?.(words);
      words = command === "del" ? [] : seen.words;
      return seen;
    });
    if (version === content.version) return { content, results };
    const expires = words.length === 0 ? 0 : NEVER;
    return { content: { ...content, bytes: binaryBytes(words.join()), expires, version }, results };
  },
});

export interface Surroundings {
  readonly options: Omit<PaxosOptions, "id" | "incarnation">;
  readonly interpreter: Interpreter<string, Seen>;
  now(): Millis;
  /** Once it is not held any more. Messages to the node itself, `apply` and loads are done here. */
  run(host: TestHost, effect: Effect<Seen>): void;
}

export class TestHost {
  readonly id: NodeId;
  slots = new Map<string, Slot>();
  incarnation = 0;
  machine: Paxos<string, Seen> | null = null;
  readonly #around: Surroundings;
  #log: Uint8Array[];
  #stored = { slots: new Map<string, Slot>(), index: 0 };
  #applied = 0;
  #unsynced: Uint8Array[] = [];
  #persisted = 0;
  #held: Effect<Seen>[] = [];
  readonly #inputs: Input<string>[] = [];

  constructor(id: NodeId, acceptors: Acceptors, around: Surroundings) {
    this.id = id;
    this.#around = around;
    this.#log = born(acceptors).map((entry) => paxosCodec.encodeRecord(entry));
  }

  /** Also after a power failure. */
  start(incarnation: number): void {
    const { options, interpreter } = this.#around;
    const log = this.#log.map((bytes) => paxosCodec.decodeRecord(bytes));
    this.incarnation = incarnation;
    this.slots = new Map(this.#stored.slots);
    this.#unsynced = [];
    this.#held = [];
    this.#persisted = 0;
    for (const entry of unapplied(log, this.#stored.index)) this.#apply(entry);
    this.machine = new Paxos({ ...options, id: this.id, incarnation }, log, this.slots, interpreter);
    this.turn({ type: "start" });
  }

  turn(...inputs: readonly Input<string>[]): void {
    if (this.machine === null) return;
    this.#inputs.push(...inputs);
    while (this.#inputs.length > 0) {
      for (const input of this.#inputs.splice(0)) this.#step(input);
      this.#step({ type: "flush", wall: this.#around.now() });
    }
  }

  /** The oldest writes become durable. */
  sync(writes = this.#unsynced.length): void {
    if (this.machine === null) return;
    this.#log.push(...this.#unsynced.splice(0, writes));
    this.#persisted += writes;
    for (const effect of this.#held.splice(0)) this.#run(effect);
    this.turn({ type: "persisted", upTo: writeId(this.#persisted) });
  }

  /** The store becomes durable, and the log is cut. */
  checkpoint(): void {
    if (this.machine === null) return;
    this.#stored = { slots: new Map(this.slots), index: this.#applied };
    this.turn({ type: "compact", upTo: this.#applied });
    const durable = this.machine.checkpoint().filter(({ index }) => index <= this.#applied);
    this.#log = durable.map((entry) => paxosCodec.encodeRecord(entry));
  }

  #step(input: Input<string>): void {
    for (const effect of this.machine!.step(this.#around.now(), input)) this.#run(effect);
  }

  #run(effect: Effect<Seen>): void {
    if ("after" in effect && effect.after > this.#persisted) this.#held.push(effect);
    else if (effect.type === "apply") this.#apply(effect.entry);
    else if (effect.type === "load-due" || effect.type === "load-slots")
      this.#inputs.push(this.#load(effect));
    else if (effect.type === "send") {
      const message = paxosCodec.decodeMessage(paxosCodec.encodeMessage(effect.message));
      if (effect.to === this.id) this.#inputs.push({ type: "message", from: this.id, message });
      else this.#around.run(this, { ...effect, message });
    } else {
      if (effect.type === "persist") this.#unsynced.push(paxosCodec.encodeRecord(effect.records[0]!));
      this.#around.run(this, effect);
    }
  }

  #apply({ index, changes }: Entry): void {
    const { slots } = this;
    this.#applied = index;
    for (const change of changes) {
      if (change.type === "clear") slots.clear();
      else if (change.type === "delete") slots.delete(change.key);
      else if (change.type === "put") slots.set(change.key, change.slot);
      else slots.set(change.key, { ...slots.get(change.key)!, promised: change.ballot });
    }
  }

  #load(load: Load): Input<string> {
    const all = [...this.slots.keys()].sort().map((key) => ({ key, ...this.slots.get(key)! }));
    if (load.type === "load-due") {
      const heap = all.filter(({ value, due }) => due !== NEVER && heapOf(value) === load.heap);
      return {
        type: "due-loaded",
        heap: load.heap,
        first: heap.sort((a, b) => a.due - b.due).slice(0, load.limit),
      };
    }
    const rest = all.filter(({ key }) => key >= load.from);
    const slots = rest
      .slice(0, load.limit)
      .map(({ key, accepted, value }) => ({ key, accepted, expires: value?.content.expires ?? 0 }));
    return {
      type: "slots-loaded",
      id: load.id,
      listing: { type: "listing", slots, more: rest.length > load.limit },
    };
  }
}

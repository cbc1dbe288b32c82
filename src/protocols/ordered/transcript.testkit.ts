/**
 * Runs a transcript: a text file of commands (lines that start with "> ") and, below each, everything the machines
 * did in answer. Running it again must give the same text; UPDATE_TRANSCRIPTS=1 rewrites it, for a person to read the
 * difference. Each protocol adds commands of its own to these:
 *
 *   > advance 100                               time passes; timers fire only on command
 *   > timer 1 transfer                          any timer
 *   > sync [1 2]                                writes become durable
 *   > deliver [1>2 3>1] / drop [1>2] / double [1>2]   messages that are under way at this moment; 1>2:1 only the first
 *   > load 1 / store 2                          the host answers one request about a snapshot
 *   > stabilize                                 sync, deliver, load and store until nothing is left
 *   > read 1 [lease] / compact 1 5 / crash 1 / restart 1 / unreachable 1 2 / wake 1 / partition 1 | 2 3 / heal
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { type NodeId, nodeId, type RequestId, requestId, type WriteId } from "../../core/ids.ts";
import type {
  Codec,
  Effect,
  Input,
  Millis,
  SnapshotChunk,
  SnapshotId,
} from "../../core/replication/machine.ts";
import type { OrderedVocabulary } from "../../core/replication/ordered.ts";
import { describeEffect, describeInput, type Words } from "./describe.testkit.ts";
import type { OrderedHost } from "./host.testkit.ts";

interface Flight {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly frame: Uint8Array;
}

export abstract class TranscriptRunner<V extends OrderedVocabulary, H extends OrderedHost<V>> {
  protected readonly hosts = new Map<NodeId, H>();
  protected flights: Flight[] = [];
  protected now: Millis = 0;
  protected out: string[] = [];
  protected abstract readonly codec: Codec<V>;
  protected abstract readonly words: Words<V>;
  #loads: { host: OrderedHost<V>; peer: NodeId; snapshot: SnapshotId | null; cursor: Uint8Array }[] = [];
  #stores: { host: OrderedHost<V>; snapshot: SnapshotId; chunk: SnapshotChunk }[] = [];
  readonly #timers = new Map<string, Millis>();
  #groups: NodeId[][] = [];
  #requests = 0;

  run(source: string): string {
    const out: string[] = [];
    for (const line of source.split("\n")) {
      if (line.startsWith("> ")) {
        this.out = [];
        const words = line.slice(2).trim().split(/\s+/);
        if (!this.execute(words) && !this.#execute(words)) throw new Error(`no such command: ${line}`);
        out.push(line, ...this.out);
      } else if (line === "" || line.startsWith("#")) out.push(line);
    }
    return out.join("\n");
  }

  /** The protocol's own commands. False: it is none of them. */
  protected abstract execute(words: readonly string[]): boolean;

  protected abstract crashed(host: H): void;

  #execute(words: readonly string[]): boolean {
    const [verb, ...args] = words;
    const host = (): H => this.host(args[0]);
    switch (verb) {
      case "advance":
        this.now += Number(args[0]);
        return true;
      case "timer":
        this.fire(host(), args[1] as V["timer"]);
        return true;
      case "sync":
        for (const one of this.hostsOf(args)) this.#sync(one);
        return true;
      case "deliver":
        for (const flight of this.#take(args)) this.#deliver(flight);
        return true;
      case "drop":
        this.#take(args);
        return true;
      case "double":
        for (const flight of this.#take(args)) this.flights.push(flight, flight);
        return true;
      case "load":
        this.#load(host());
        return true;
      case "store":
        this.#store(host());
        return true;
      case "stabilize":
        this.#stabilize();
        return true;
      case "read":
        this.step(host(), { type: "read", id: this.request(), lease: args[1] === "lease" });
        return true;
      case "compact":
        host().compact(this.now, Number(args[1]));
        return true;
      case "crash":
        this.#crash(host());
        return true;
      case "restart":
        host().start(this.now);
        return true;
      case "unreachable":
        this.step(host(), { type: "unreachable", peer: nodeId(Number(args[1])) });
        return true;
      case "wake":
        this.step(host(), { type: "wake" });
        return true;
      case "partition":
        this.#groups = args
          .join(" ")
          .split("|")
          .map((group) =>
            group
              .trim()
              .split(" ")
              .map((id) => nodeId(Number(id))),
          );
        return true;
      case "heal":
        this.#groups = [];
        return true;
      default:
        return false;
    }
  }

  protected host(id: string | undefined): H {
    const host = this.hosts.get(nodeId(Number(id)));
    if (host === undefined) throw new Error(`no node ${id}`);
    return host;
  }

  protected hostsOf(ids: readonly string[]): readonly H[] {
    return ids.length === 0 ? [...this.hosts.values()] : ids.map((id) => this.host(id));
  }

  protected request(): RequestId {
    return requestId(++this.#requests);
  }

  protected fire(host: H, timer: V["timer"]): void {
    const key = `${host.id} ${timer}`;
    const due = this.#timers.get(key);
    if (due === undefined) {
      this.say(`${host.id} has no ${timer} timer`);
      return;
    }
    this.#timers.delete(key);
    this.now = Math.max(this.now, due);
    this.step(host, { type: "timer", timer });
  }

  protected step(host: H, input: Input<V>): void {
    host.step(this.now, input);
  }

  #sync(host: H): void {
    const last = host.unsyncedWrites[host.unsyncedWrites.length - 1];
    if (last !== undefined) host.sync(this.now, last);
  }

  #take(links: readonly string[]): readonly Flight[] {
    if (links.length === 0) return this.flights.splice(0);
    const left = new Map<string, number>();
    for (const link of links) {
      const [pair, count] = link.split(":");
      left.set(pair!, count === undefined ? Number.POSITIVE_INFINITY : Number(count));
    }
    const taken: Flight[] = [];
    const rest: Flight[] = [];
    for (const flight of this.flights) {
      const pair = `${flight.from}>${flight.to}`;
      const count = left.get(pair) ?? 0;
      left.set(pair, count - 1);
      (count > 0 ? taken : rest).push(flight);
    }
    this.flights = rest;
    return taken;
  }

  #deliver(flight: Flight): void {
    const host = this.hosts.get(flight.to);
    if (host?.alive !== true || !this.#connected(flight)) {
      this.say(
        `${flight.from}>${flight.to} lost: ${this.words.message(this.codec.decodeMessage(flight.frame))}`,
      );
      return;
    }
    host.receive(this.now, flight.from, flight.frame);
  }

  #connected({ from, to }: Flight): boolean {
    return (
      this.#groups.length === 0 || this.#groups.some((group) => group.includes(from) && group.includes(to))
    );
  }

  #load(host: OrderedHost<V>): void {
    const at = this.#loads.findIndex((load) => load.host === host);
    const [load] = at < 0 ? [] : this.#loads.splice(at, 1);
    if (load === undefined) this.say(`${host.id} loads nothing`);
    else host.finishLoad(this.now, load.peer, load.snapshot, load.cursor);
  }

  #store(host: OrderedHost<V>): void {
    const at = this.#stores.findIndex((store) => store.host === host);
    const [store] = at < 0 ? [] : this.#stores.splice(at, 1);
    if (store === undefined) this.say(`${host.id} stores nothing`);
    else host.finishStore(this.now, store.snapshot, store.chunk);
  }

  #stabilize(): void {
    for (let rounds = 0; rounds < 200; rounds++) {
      const writing = [...this.hosts.values()].filter((host) => host.unsyncedWrites.length > 0);
      if (writing.length + this.flights.length + this.#loads.length + this.#stores.length === 0) return;
      for (const host of writing) this.#sync(host);
      for (const flight of this.#take([])) this.#deliver(flight);
      const loads = this.#loads.map(({ host }) => host);
      for (const host of loads) this.#load(host);
      const stores = this.#stores.map(({ host }) => host);
      for (const host of stores) this.#store(host);
    }
    throw new Error("does not stabilize");
  }

  #crash(host: H): void {
    host.crash();
    this.crashed(host);
    for (const key of this.#timers.keys()) if (key.startsWith(`${host.id} `)) this.#timers.delete(key);
    this.#loads = this.#loads.filter((load) => load.host !== host);
    this.#stores = this.#stores.filter((store) => store.host !== host);
  }

  // ---- what is said about it, and what hosts ask for

  protected say(line: string): void {
    this.out.push(`  ${line}`);
  }

  protected describe(host: OrderedHost<V>, input: Input<V>, effects: readonly Effect<V>[]): void {
    if (effects.length > 0 || input.type !== "persisted")
      this.say(`${host.id} ${describeInput(input, this.words)}`);
    for (const effect of effects) this.out.push(`      ${describeEffect(effect, this.words)}`);
  }

  protected launch(host: OrderedHost<V>, to: NodeId, frame: Uint8Array): void {
    this.flights.push({ from: host.id, to, frame });
  }

  setTimer(host: OrderedHost<V>, timer: V["timer"], min: Millis): void {
    this.#timers.set(`${host.id} ${timer}`, this.now + min);
  }

  cancelTimer(host: OrderedHost<V>, timer: V["timer"]): void {
    this.#timers.delete(`${host.id} ${timer}`);
  }

  write(_host: OrderedHost<V>, _id: WriteId): void {}

  load(host: OrderedHost<V>, peer: NodeId, snapshot: SnapshotId | null, cursor: Uint8Array): void {
    this.#loads.push({ host, peer, snapshot, cursor });
  }

  store(host: OrderedHost<V>, snapshot: SnapshotId, chunk: SnapshotChunk): void {
    this.#stores.push({ host, snapshot, chunk });
  }
}

/** All transcripts of a folder, by name: what each says, and what it says now. */
export function runTranscripts(
  folder: URL,
  run: (source: string) => string,
): readonly (readonly [name: string, replay: () => { readonly before: string; readonly now: string }])[] {
  const files = readdirSync(folder).filter((file) => file.endsWith(".txt"));
  return files.map((name) => [
    name,
    () => {
      const file = new URL(name, folder);
      const before = readFileSync(file, "utf8");
      const now = run(before);
      if (process.env["UPDATE_TRANSCRIPTS"] !== "1") return { before, now };
      writeFileSync(file, now);
      return { before: now, now };
    },
  ]);
}

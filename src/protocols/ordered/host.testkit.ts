/**
 * A host for tests: runs the effects of one replica on a disk that forgets what was not synced, a state that is a
 * list of lines, and whatever network and clock the driver gives it. Messages and records go through the codec.
 */
import { InvariantError, unreachable } from "../../core/assert.ts";
import { joined } from "../../core/encoding/pieces.ts";
import type { NodeId, RequestId, WriteId } from "../../core/ids.ts";
import type {
  Codec,
  Committed,
  Effect,
  Input,
  LogIndex,
  Millis,
  RequestOutcome,
  SnapshotChunk,
  SnapshotId,
} from "../../core/replication/machine.ts";
import type { Members, OrderedMachine, OrderedVocabulary } from "../../core/replication/ordered.ts";

/** What a driver and its observers are told. */
export interface HostEvents<V extends OrderedVocabulary> {
  /** After every step, before its effects run. */
  stepped(host: OrderedHost<V>, input: Input<V>, effects: readonly Effect<V>[]): void;
  send(host: OrderedHost<V>, to: NodeId, frame: Uint8Array): void;
  setTimer(host: OrderedHost<V>, timer: V["timer"], min: Millis, max: Millis): void;
  cancelTimer(host: OrderedHost<V>, timer: V["timer"]): void;
  watch(host: OrderedHost<V>, peers: readonly NodeId[]): void;
  /** A write waits for `host.sync`. */
  write(host: OrderedHost<V>, id: WriteId): void;
  /** Durable, in order. */
  durable(host: OrderedHost<V>, records: readonly V["record"][]): void;
  load(host: OrderedHost<V>, peer: NodeId, snapshot: SnapshotId | null, cursor: Uint8Array): void;
  store(host: OrderedHost<V>, snapshot: SnapshotId, chunk: SnapshotChunk): void;
  applied(host: OrderedHost<V>, entry: Committed<V>, line: string): void;
  replied(host: OrderedHost<V>, id: RequestId, outcome: RequestOutcome<V>): void;
  readReady(
    host: OrderedHost<V>,
    ids: readonly RequestId[],
    index: LogIndex,
    validUntil: Millis | null,
  ): void;
  leader(host: OrderedHost<V>, leader: NodeId | null, epoch: number): void;
  /** For protocols with front ends. */
  answered?(host: OrderedHost<V>, id: RequestId, index: LogIndex, result: string): void;
  /** For protocols whose members do not elect. */
  synchronised?(host: OrderedHost<V>, epoch: number): void;
  caughtUp?(host: OrderedHost<V>, peer: NodeId): void;
  diverged?(host: OrderedHost<V>, entries: readonly Committed<V>[], count: number): void;
}

export function fail(message: string): never {
  throw new InvariantError(message);
}

export const text = (bytes: Uint8Array): string => String.fromCharCode(...bytes);
export const bytes = (line: string): Uint8Array => Uint8Array.from(line, (c) => c.charCodeAt(0));

const describeMembers = ({ voters, outgoing, learners }: Members): string =>
  [voters, outgoing, learners].map((ids) => ids.join(",")).join(" / ");

export function entryLine(entry: Committed<OrderedVocabulary>): string {
  if (entry.kind === "command") return text(entry.command);
  return entry.kind === "noop" ? "-" : `config ${describeMembers(entry.configuration)}`;
}

/** What a host has to know of a protocol. */
export interface HostedProtocol<V extends OrderedVocabulary> {
  readonly codec: Codec<V>;
  /** `applied`: the index of the host's state. */
  open(records: readonly V["record"][], applied: LogIndex): OrderedMachine<V>;
}

export class OrderedHost<V extends OrderedVocabulary> {
  readonly id: NodeId;
  /** Lines of a snapshot per piece. */
  readonly linesPerChunk: number;
  machine: OrderedMachine<V> | null = null;
  /** What was applied: line i is entry i + 1. */
  state: string[] = [];
  /** How much of the state survives a crash. */
  durableStateLength = 0;
  readonly #protocol: HostedProtocol<V>;
  readonly #events: HostEvents<V>;
  readonly #disk: Uint8Array[] = [];
  #unsynced: { readonly id: WriteId; readonly records: readonly Uint8Array[] }[] = [];
  #held: { readonly after: WriteId; readonly effect: Effect<V> }[] = [];
  readonly #snapshots = new Map<
    NodeId,
    { readonly snapshot: SnapshotId; readonly lines: readonly string[] }
  >();
  #staged: { readonly snapshot: SnapshotId; lines: string[] } | null = null;
  #snapshotCount = 0;
  readonly #toAnswer: { readonly index: LogIndex; readonly command: Uint8Array }[] = [];
  /** The state is not the group's, and may be replaced by that of an earlier index. */
  #mayGoBack = false;

  constructor(
    id: NodeId,
    protocol: HostedProtocol<V>,
    founding: readonly V["record"][],
    events: HostEvents<V>,
    linesPerChunk: number,
  ) {
    this.id = id;
    this.#protocol = protocol;
    this.linesPerChunk = linesPerChunk;
    this.#events = events;
    for (const record of founding) this.#disk.push(joined(protocol.codec.encodeRecord(record)));
  }

  get alive(): boolean {
    return this.machine !== null;
  }

  get unsyncedWrites(): readonly WriteId[] {
    return this.#unsynced.map((write) => write.id);
  }

  /** Everything durable, as a restart would read it. */
  durableRecords(): readonly V["record"][] {
    return this.#disk.map((record) => this.#protocol.codec.decodeRecord(record));
  }

  start(now: Millis): void {
    this.machine = this.#protocol.open(this.durableRecords(), this.durableStateLength);
    this.step(now, { type: "start" });
  }

  /** Loses what is not durable: the first `survivingWrites` of those under way have reached the disk unnoticed. */
  crash(survivingWrites = 0): void {
    for (const write of this.#unsynced.slice(0, survivingWrites)) this.#toDisk(write.records);
    this.#unsynced = [];
    this.#held = [];
    this.machine = null;
    this.state = this.state.slice(0, this.durableStateLength);
    this.#snapshots.clear();
    this.#staged = null;
  }

  /** Nothing is left of a replica that has crashed: it begins anew. */
  wipe(): void {
    this.#disk.length = 0;
    this.state = [];
    this.durableStateLength = 0;
    this.#mayGoBack = false;
  }

  step(now: Millis, input: Input<V>): void {
    const { machine } = this;
    if (machine === null) return;
    const effects = machine.step(now, input);
    machine.check();
    this.#events.stepped(this, input, effects);
    for (const effect of effects) {
      const after = "after" in effect ? effect.after : undefined;
      if (after === undefined) this.#run(effect);
      else this.#held.push({ after, effect });
    }
    // The result of a command is the command.
    for (const { index, command } of this.#toAnswer.splice(0))
      this.step(now, { type: "executed", index, result: command });
  }

  receive(now: Millis, from: NodeId, frame: Uint8Array): void {
    this.step(now, { type: "message", from, message: this.#protocol.codec.decodeMessage(frame) });
  }

  /** Makes the writes up to `id` durable, releases what waited for them, and reports it. */
  sync(now: Millis, id: WriteId): void {
    if (!this.alive) return;
    while (this.#unsynced.length > 0 && this.#unsynced[0]!.id <= id) {
      this.#toDisk(this.#unsynced.shift()!.records);
    }
    while (this.#held.length > 0 && this.#held[0]!.after <= id) this.#run(this.#held.shift()!.effect);
    this.step(now, { type: "persisted", upTo: id });
  }

  #toDisk(records: readonly Uint8Array[]): void {
    this.#disk.push(...records);
    this.#events.durable(
      this,
      records.map((record) => this.#protocol.codec.decodeRecord(record)),
    );
  }

  /** As the log does before it frees a segment: a checkpoint takes the place of everything before it. */
  checkpoint(): void {
    if (this.machine === null || this.#unsynced.length > 0) return;
    const records = this.machine.checkpoint();
    this.#disk.length = 0;
    for (const record of records) this.#disk.push(joined(this.#protocol.codec.encodeRecord(record)));
  }

  /** The state store catches up; the log before it may go. */
  compact(now: Millis, upTo: LogIndex): void {
    this.durableStateLength = this.state.length;
    this.step(now, { type: "compact", upTo: Math.min(upTo, this.durableStateLength) });
  }

  #run(effect: Effect<V>): void {
    const events = this.#events;
    switch (effect.type) {
      case "persist": {
        const records = effect.records.map((record) => joined(this.#protocol.codec.encodeRecord(record)));
        this.#unsynced.push({ id: effect.id, records });
        events.write(this, effect.id);
        return;
      }
      case "send":
        events.send(this, effect.to, joined(this.#protocol.codec.encodeMessage(effect.message)));
        return;
      case "apply":
        for (const entry of effect.entries) this.#apply(entry);
        return;
      case "answered":
        events.answered?.(this, effect.id, effect.index, text(effect.result));
        return;
      case "read-ready":
        events.readReady(this, effect.ids, effect.index, effect.validUntil ?? null);
        return;
      case "reply":
        events.replied(this, effect.id, effect.outcome);
        return;
      case "leader":
        events.leader(this, effect.leader, effect.epoch);
        return;
      case "set-timer":
        events.setTimer(this, effect.timer, effect.min, effect.max);
        return;
      case "cancel-timer":
        events.cancelTimer(this, effect.timer);
        return;
      case "watch":
        events.watch(this, effect.peers);
        return;
      case "snapshot-load":
        events.load(this, effect.peer, effect.snapshot, effect.cursor);
        return;
      case "snapshot-store":
        events.store(this, effect.snapshot, effect.chunk);
        return;
      case "snapshot-release":
        this.#snapshots.delete(effect.peer);
        return;
      case "forgotten":
        throw new InvariantError(`${this.id}: ${effect.peer} is said to have forgotten ${effect.index}`);
      case "synchronised":
        events.synchronised?.(this, effect.epoch);
        return;
      case "caught-up":
        events.caughtUp?.(this, effect.peer);
        return;
      case "diverged":
        if (effect.applied) this.#mayGoBack = true;
        events.diverged?.(this, effect.entries, effect.count);
        return;
      default:
        unreachable(effect);
    }
  }

  #apply(entry: Committed<V>): void {
    const line = entryLine(entry);
    if (entry.index > this.state.length + 1) {
      throw new InvariantError(`H5: applied ${entry.index} after ${this.state.length}`);
    }
    if (entry.index === this.state.length + 1) this.state.push(line);
    else if (this.state[entry.index - 1] !== line) {
      throw new InvariantError(`applied again ${entry.index}: ${line}, was ${this.state[entry.index - 1]}`);
    }
    this.#events.applied(this, entry, line);
    if (entry.kind === "command" && entry.frontEnd !== undefined) this.#toAnswer.push(entry);
  }

  /** Answers a `snapshot-load` effect. */
  finishLoad(now: Millis, peer: NodeId, wanted: SnapshotId | null, cursor: Uint8Array): void {
    if (wanted === null) {
      const snapshot = { id: `${this.id}.${++this.#snapshotCount}`, index: this.state.length };
      this.#snapshots.set(peer, { snapshot, lines: [...this.state] });
    }
    const held = this.#snapshots.get(peer);
    if (held === undefined || (wanted !== null && wanted.id !== held.snapshot.id)) {
      this.step(now, { type: "snapshot-failed", peer });
      return;
    }
    const from = cursor.length === 0 ? 0 : Number(text(cursor));
    const to = Math.min(held.lines.length, from + this.linesPerChunk);
    const data = bytes(held.lines.slice(from, to).join("\n"));
    const next = to === held.lines.length ? null : bytes(String(to));
    this.step(now, { type: "snapshot-chunk", peer, snapshot: held.snapshot, chunk: { cursor, data, next } });
  }

  /** Answers a `snapshot-store` effect. */
  finishStore(now: Millis, snapshot: SnapshotId, chunk: SnapshotChunk): void {
    if (chunk.cursor.length === 0) this.#staged = { snapshot, lines: [] };
    const staged = this.#staged;
    if (staged === null || staged.snapshot.id !== snapshot.id) {
      // A piece of an earlier transfer came between.
      this.step(now, { type: "snapshot-stored", snapshot, next: null, installed: false });
      return;
    }
    if (chunk.data.length > 0) staged.lines.push(...text(chunk.data).split("\n"));
    const installed = chunk.next === null;
    if (installed) {
      if (staged.lines.length !== snapshot.index)
        throw new InvariantError(`snapshot with ${staged.lines.length} lines`);
      if (this.state.length > snapshot.index && !this.#mayGoBack)
        throw new InvariantError("the state goes back");
      this.#mayGoBack = false;
      this.state = staged.lines;
      this.durableStateLength = staged.lines.length;
      this.#staged = null;
    }
    this.step(now, { type: "snapshot-stored", snapshot, next: chunk.next, installed });
  }
}

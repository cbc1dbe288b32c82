/**
 * Tracks the subscribers at other nodes, for PUBSUB and for the reply of PUBLISH.
 *
 *   n1 -> n2   ask 7        n2 sends all subscriptions, unless n1 has them, and from now on every change
 *   n2 -> n1   tell … (7)   the names that changed and their counts; covers all from before question 7
 *
 * Frames between two nodes stay in order while the connection lasts, so nothing is retransmitted or numbered.
 * When it breaks, both sides drop their state, and the next question starts over. A node that never asks
 * costs the others nothing.
 */
import { ByteReader, ByteWriter, CodecError } from "../../../core/bytes.ts";
import type { NodeId } from "../../../core/ids.ts";
import type { Clock, TimerHandle } from "../../../core/world.ts";
import { compileChannelPattern } from "../../../data/commands/shard-channels.ts";
import type { ListenerCounts } from "../../../data/engine/state/scope.ts";
import type { NodeListeners } from "../../api.ts";
import type { Subscriptions } from "./subscriptions.ts";

export interface CensusHost {
  readonly clock: Clock;
  readonly subscriptions: Subscriptions;
  /** Other nodes that can be reached. */
  peers(): readonly NodeId[];
  /** The round trip to allow for, to any of them. Default 0. */
  roundTrip?(): number;
  /** False: it was dropped. */
  send(to: NodeId, message: Uint8Array): boolean;
}

const ASK = 0;
const TELL = 1;

/** The maximum wait for a node that does not answer, such as a stopped one. */
const ANSWER_TIMEOUT_MS = 250;
const RETRY_MS = 1000;
/** Names per message and turn, so that the disconnect of a client with many subscriptions blocks nothing. */
const NAMES_PER_TURN = 2000;
/** Counts for a script go into the log, with about this overhead for each name. */
const LISTED_NAME_BYTES = 8;
const MAX_LISTED_BYTES = 8192;

interface Pattern {
  readonly matches: (channel: string) => boolean;
  count: number;
}

/** The subscriptions that another node has reported. */
class PeerSubscriptions {
  readonly channels = new Map<string, number>();
  readonly patterns = new Map<string, Pattern>();
  /** It has answered a question, so that only changes are missing. */
  isComplete = false;

  set(isPattern: boolean, name: string, count: number): void {
    if (count === 0) (isPattern ? this.patterns : this.channels).delete(name);
    else if (!isPattern) this.channels.set(name, count);
    else
      this.patterns.set(name, {
        matches: this.patterns.get(name)?.matches ?? compileChannelPattern(name),
        count,
      });
  }

  receivers(channel: string): number {
    let sum = this.channels.get(channel) ?? 0;
    for (const { matches, count } of this.patterns.values()) if (matches(channel)) sum += count;
    return sum;
  }
}

/** Another node that has asked, and the updates still to be sent to it. */
interface Listener {
  /** The first message tells it to forget what it has. */
  reset: boolean;
  channels: Set<string>;
  patterns: Set<string>;
  /** Questions that are answered once all that is told. */
  asked: number[];
}

interface Question {
  readonly missing: Set<NodeId>;
  readonly timer: TimerHandle;
  readonly done: () => void;
}

export class Census {
  readonly #host: CensusHost;
  readonly #told = new Map<NodeId, PeerSubscriptions>();
  readonly #listeners = new Map<NodeId, Listener>();
  readonly #questions = new Map<number, Question>();
  /** Nodes that did not answer in time; publishers do not wait for them again. */
  readonly #late = new Set<NodeId>();
  /** Callers of `askOnce` that share one question. */
  readonly #waiting: (() => void)[] = [];
  #lastQuestion = 0;
  #telling = false;

  constructor(host: CensusHost) {
    this.#host = host;
  }

  /** Calls back once the counts include every change from before this call, at nodes that answer in time. */
  ask(done: () => void): void {
    const number = ++this.#lastQuestion;
    const missing = new Set<NodeId>();
    for (const peer of this.#host.peers()) {
      const message = new ByteWriter(16);
      message.u8(ASK);
      message.varint(number);
      message.u8(this.#told.has(peer) ? 1 : 0);
      if (this.#host.send(peer, message.finish())) missing.add(peer);
    }
    if (missing.size === 0) {
      done();
      return;
    }
    const timer = this.#host.clock.setTimer(ANSWER_TIMEOUT_MS + (this.#host.roundTrip?.() ?? 0), () => {
      for (const peer of missing) this.#late.add(peer);
      this.#answered(number);
    });
    this.#questions.set(number, { missing, timer, done });
  }

  /**
   * Like `ask`, but immediate if every node has already reported, though its latest changes may be in flight.
   * A caller queues behind others that are waiting, even if their node has answered another question by now,
   * so that the earlier publisher is answered first.
   */
  askOnce(done: () => void): void {
    const isKnown = (peer: NodeId): boolean =>
      this.#told.get(peer)?.isComplete === true || this.#late.has(peer);
    if (this.#waiting.length === 0 && this.#host.peers().every(isKnown)) {
      done();
      return;
    }
    if (this.#waiting.push(done) > 1) return;
    this.ask(() => {
      for (const waiting of this.#waiting.splice(0)) waiting();
    });
  }

  /** Asks if some node has not reported yet, so that a later `askOnce` need not. */
  askAhead(): void {
    if (this.#waiting.length === 0) this.askOnce(() => undefined);
  }

  /** The number of subscribers at other nodes that would receive a message in this channel. */
  receivers(channel: string): number {
    let sum = 0;
    for (const told of this.#told.values()) sum += told.receivers(channel);
    return sum;
  }

  /** The patterns of all other nodes together. */
  get patternCount(): number {
    let sum = 0;
    for (const { patterns } of this.#told.values()) sum += patterns.size;
    return sum;
  }

  others(): readonly NodeListeners[] {
    return [...this.#told].map(([node, { channels, patterns }]) => ({
      node,
      channels: channels.keys(),
      patterns: patterns.keys(),
      listenersOf: (channel) => channels.get(channel) ?? 0,
    }));
  }

  /** See `Channels.listenerCounts`. Includes this node. */
  counts(candidates: () => readonly string[]): ListenerCounts {
    // Nodes that have connected since the last question are counted next time.
    this.askAhead();
    const { subscriptions } = this.#host;
    const told = [...this.#told.values()];
    const byName = (name: string): number =>
      told.reduce(
        (sum, { channels }) => sum + (channels.get(name) ?? 0),
        subscriptions.channelListeners(name),
      );
    const channels = fewNames([subscriptions.channelNames, ...told.map((peer) => peer.channels.keys())]);
    const patterns = fewNames([subscriptions.patternNames, ...told.map((peer) => peer.patterns.keys())]);
    if (channels === null || patterns === null) {
      const all = (name: string): number => subscriptions.receivers(name) + this.receivers(name);
      return {
        channels: candidates().map((name) => [name, byName(name), all(name)]),
        patterns: [],
        isComplete: false,
      };
    }
    const byPattern = (name: string): number =>
      told.reduce(
        (sum, peer) => sum + (peer.patterns.get(name)?.count ?? 0),
        subscriptions.patternListeners(name),
      );
    return {
      channels: channels.map((name) => [name, byName(name)]),
      patterns: patterns.map((name) => [name, byPattern(name)]),
      isComplete: true,
    };
  }

  /** The number of listeners at this node has changed. */
  changed(kind: "channels" | "patterns", name: string): void {
    if (this.#listeners.size === 0) return;
    for (const listener of this.#listeners.values()) listener[kind].add(name);
    this.#schedule();
  }

  /** Throws `CodecError` on what is malformed. */
  onMessage(from: NodeId, message: Uint8Array): void {
    const reader = new ByteReader(message);
    const kind = reader.u8();
    if (kind === ASK) this.#onAsk(from, reader.varint(), reader.u8() === 1);
    else if (kind === TELL) this.#onTell(from, reader);
    else throw new CodecError(`unknown message ${kind} about listeners`);
  }

  onPeerDown(peer: NodeId): void {
    this.#told.delete(peer);
    this.#listeners.delete(peer);
    this.#late.delete(peer);
    for (const number of this.#questions.keys()) this.#answer(peer, number);
  }

  close(): void {
    for (const number of this.#questions.keys()) this.#answered(number);
  }

  #onAsk(from: NodeId, number: number, isKnown: boolean): void {
    let listener = this.#listeners.get(from);
    if (listener === undefined || !isKnown) {
      listener = this.#everything();
      this.#listeners.set(from, listener);
    }
    listener.asked.push(number);
    this.#tell(from, listener);
    this.#schedule();
  }

  #everything(): Listener {
    const { channelNames, patternNames } = this.#host.subscriptions;
    return { reset: true, channels: new Set(channelNames), patterns: new Set(patternNames), asked: [] };
  }

  #schedule(delay = 0): void {
    if (this.#telling) return;
    const open = [...this.#listeners.values()].some(isOpen);
    if (!open) return;
    this.#telling = true;
    const tell = (): void => {
      this.#telling = false;
      let dropped = false;
      for (const [peer, listener] of this.#listeners) dropped = !this.#tell(peer, listener) || dropped;
      this.#schedule(dropped ? RETRY_MS : 0);
    };
    if (delay === 0) this.#host.clock.defer(tell);
    else this.#host.clock.setTimer(delay, tell);
  }

  /**
   * One turn's part of what there is to tell. False: a message was dropped, and everything has to be told
   * again.
   */
  #tell(to: NodeId, listener: Listener): boolean {
    if (!isOpen(listener)) return true;
    const { subscriptions } = this.#host;
    const entries = new ByteWriter(64);
    let room = NAMES_PER_TURN;
    for (const name of listener.channels) {
      if (room-- <= 0) break;
      listener.channels.delete(name);
      writeEntry(entries, false, name, subscriptions.channelListeners(name));
    }
    for (const name of listener.patterns) {
      if (room-- <= 0) break;
      listener.patterns.delete(name);
      writeEntry(entries, true, name, subscriptions.patternListeners(name));
    }
    const answered = listener.channels.size + listener.patterns.size === 0 ? listener.asked : [];
    const message = new ByteWriter(64);
    message.u8(TELL);
    message.u8(listener.reset ? 1 : 0);
    message.varint(answered.length);
    for (const number of answered) message.varint(number);
    message.raw(entries.finish());
    if (!this.#host.send(to, message.finish())) {
      this.#listeners.set(to, { ...this.#everything(), asked: listener.asked });
      return false;
    }
    listener.reset = false;
    if (answered.length > 0) listener.asked = [];
    return true;
  }

  #onTell(from: NodeId, reader: ByteReader): void {
    const isReset = reader.u8() === 1;
    const told = isReset ? new PeerSubscriptions() : this.#told.get(from);
    // Ignore data from a connection that has broken.
    if (told === undefined) return;
    const answered = Array.from({ length: reader.varint() }, () => reader.varint());
    while (reader.remaining > 0) told.set(reader.u8() === 1, reader.binary(), reader.varint());
    this.#told.set(from, told);
    told.isComplete ||= answered.length > 0;
    for (const number of answered) this.#answer(from, number);
  }

  #answer(from: NodeId, number: number): void {
    this.#late.delete(from);
    const question = this.#questions.get(number);
    if (question?.missing.delete(from) === true && question.missing.size === 0) this.#answered(number);
  }

  #answered(number: number): void {
    const question = this.#questions.get(number);
    if (question === undefined) return;
    this.#questions.delete(number);
    question.timer.cancel();
    question.done();
  }
}

/** The different names; null if they would take more than `MAX_LISTED_BYTES`. */
function fewNames(lists: readonly Iterable<string>[]): string[] | null {
  const names = new Set<string>();
  let bytes = 0;
  for (const list of lists) {
    for (const name of list) {
      if (!names.has(name)) bytes += LISTED_NAME_BYTES + name.length;
      if (bytes > MAX_LISTED_BYTES) return null;
      names.add(name);
    }
  }
  return [...names];
}

const isOpen = ({ reset, channels, patterns, asked }: Listener): boolean =>
  reset || channels.size + patterns.size + asked.length > 0;

function writeEntry(writer: ByteWriter, isPattern: boolean, name: string, count: number): void {
  writer.u8(isPattern ? 1 : 0);
  writer.binary(name);
  writer.varint(count);
}

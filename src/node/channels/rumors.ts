/**
 * Carries the messages of `rumor:` channels between nodes by rumor mongering, instead of one send per node.
 *
 *   broadcast machine ─▶ spread ─▶ RumorMonger ··· other nodes ··· RumorMonger ─▶ hear ─▶ broadcast machine
 *
 * A rumor may arrive late, out of order or twice. Its payload is a message of best-effort broadcast, whose
 * machine restores the publisher's order, drops duplicates and counts gaps.
 */
import { unreachable } from "../../core/assert.ts";
import { ByteReader, ByteWriter } from "../../core/bytes.ts";
import { type NodeId, nodeId } from "../../core/ids.ts";
import type { Clock, Random, TimerHandle } from "../../core/world.ts";
import {
  DEFAULT_RUMOR_OPTIONS,
  readRumorMessage,
  type RumorEffect,
  type RumorId,
  type RumorInput,
  RumorMonger,
  type RumorOptions,
  writeRumorMessage,
} from "../../protocols/gossip/index.ts";

export interface RumorsHost {
  readonly clock: Clock;
  readonly random: Random;
  readonly self: NodeId;
  /** Distinguishes this process from earlier ones of the node. */
  readonly incarnation: number;
  /** The other nodes that can be reached now. */
  peers(): readonly NodeId[];
  sendRumors(to: NodeId, message: Uint8Array): void;
  /** Sends a message of the broadcast machine as ordinary channels do. */
  sendDirectly(to: NodeId, message: Uint8Array): void;
  /** A message of the broadcast machine of `origin` has arrived. */
  hear(origin: NodeId, message: Uint8Array): void;
}

const OPTIONS: Omit<RumorOptions, "id"> = {
  ...DEFAULT_RUMOR_OPTIONS,
  countHearers: true,
  fanout: 3,
  roundMin: 20,
  roundMax: 30,
  firstRoundMax: 2,
  maxRounds: 32,
  maxMessageBytes: 1 << 20,
};

/**
 * A node gets each rumor several times, which is too costly for larger messages. Times `maxInfective`: 16
 * MiB.
 */
const MAX_RUMOR_BYTES = 16 << 10;
/** With more local rumors, a burst would evict some before any peer has received them. */
const MAX_OWN_RUMORS = 256;

export class ChannelRumors {
  readonly #host: RumorsHost;
  readonly #machine: RumorMonger;
  /** This node's messages that are being spread, oldest first. */
  readonly #own = new Set<RumorId>();
  /** The subset of those messages that has not been sent directly. */
  readonly #unsent = new Map<RumorId, Uint8Array>();
  #count = 0;
  #timer: TimerHandle | null = null;
  #closed = false;

  constructor(host: RumorsHost) {
    this.#host = host;
    this.#machine = new RumorMonger({ ...OPTIONS, id: host.self });
  }

  /** Brings a message of this node's broadcast machine to the others. */
  spread(message: Uint8Array): void {
    if (message.length > MAX_RUMOR_BYTES || this.#own.size >= MAX_OWN_RUMORS) {
      this.#sendDirectly(message);
      return;
    }
    const { self, incarnation } = this.#host;
    const id = `${self}.${incarnation}.${++this.#count}`;
    const payload = new ByteWriter(message.length + 8);
    payload.varint(self);
    payload.raw(message);
    this.#own.add(id);
    this.#unsent.set(id, message);
    this.#step({ type: "spread", rumor: { id, payload: payload.finish() } });
  }

  /** Throws `CodecError` on what is malformed. */
  onMessage(from: NodeId, bytes: Uint8Array): void {
    const reader = new ByteReader(bytes);
    const message = readRumorMessage(reader, reader.u8());
    reader.end();
    this.#step({ type: "message", from, message });
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }

  /**
   * Earlier messages go first: overtaken by a burst, they would be given up in the receivers' hold-back
   * queues.
   */
  #sendDirectly(message: Uint8Array): void {
    const messages = [...this.#unsent.values(), message];
    this.#unsent.clear();
    for (const peer of this.#host.peers()) for (const each of messages) this.#host.sendDirectly(peer, each);
  }

  #beginRound(): void {
    // Never `all`: a node that this one cannot reach may be reached by those who hear the rumor.
    this.#step({ type: "peers", peers: this.#host.peers(), all: false });
    this.#step({ type: "timer", timer: "round" });
  }

  #step(input: RumorInput): void {
    if (this.#closed) return;
    const { clock, random } = this.#host;
    for (const effect of this.#machine.step(clock.now(), input, () => random.next())) this.#run(effect);
  }

  #run(effect: RumorEffect): void {
    switch (effect.type) {
      case "send": {
        const writer = new ByteWriter(256);
        writeRumorMessage(writer, effect.message);
        this.#host.sendRumors(effect.to, writer.finish());
        return;
      }
      case "deliver": {
        const reader = new ByteReader(effect.rumor.payload);
        this.#host.hear(nodeId(reader.varint()), reader.raw(reader.remaining));
        return;
      }
      case "removed":
        this.#own.delete(effect.id);
        this.#unsent.delete(effect.id);
        return;
      case "set-timer": {
        const { clock, random } = this.#host;
        const { min, max } = effect;
        this.#timer = clock.setTimer(min + (max - min) * random.next(), () => this.#beginRound());
        return;
      }
      default:
        unreachable(effect);
    }
  }
}

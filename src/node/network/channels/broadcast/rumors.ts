/**
 * Carries the messages of `rumor:` channels between nodes by rumor mongering, instead of one send per node.
 *
 *   broadcast machine ─▶ spread ─▶ RumorMonger ··· other nodes ··· RumorMonger ─▶ hear ─▶ broadcast machine
 *
 * A rumor may arrive late, out of order or twice. Its payload is a message of best-effort broadcast, whose
 * machine restores the publisher's order, drops duplicates and counts gaps.
 *
 * An ordinary message goes once from its node to each other node. A rumor goes to three random nodes about every
 * 25 ms, and each node that receives it does the same. A node stops after three consecutive rounds in which all
 * its targets already knew the rumor, or after 32 rounds.
 *
 * - A node that is cut off for longer than a rumor circulates misses it, and its subscribers are not told.
 * - A message that waits for an earlier one is delivered without it after 500 ms.
 * - A message is sent like an ordinary one if it exceeds 16 KiB, or if its node is already spreading 256 rumors of
 *   its own.
 * - All `rumor:` channels share one order, separate from that of ordinary channels.
 *
 * In a simulation with nine nodes, one crash and 5% of all frames lost, more than 99.5% of the deliveries succeed,
 * and none is duplicated or out of order.
 */
import { unreachable } from "../../../../core/assert.ts";
import { ByteReader, ByteWriter } from "../../../../core/bytes.ts";
import { type NodeId, nodeId } from "../../../../core/ids.ts";
import type { TimerHandle } from "../../../../core/world.ts";
import {
  DEFAULT_RUMOR_OPTIONS,
  readRumorMessage,
  type RumorEffect,
  type RumorId,
  type RumorInput,
  RumorMonger,
  type RumorOptions,
  writeRumorMessage,
} from "../../../../protocols/gossip/index.ts";
import { encodeChannelFrame } from "../../peers/frames.ts";
import type { ChannelsContext, ChannelsProcess } from "../context.ts";
import { GUARANTEES } from "../guarantees.ts";

/** The guarantee code of frames that carry rumors. */
export const RUMORS = 254;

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
  readonly #context: ChannelsContext & ChannelsProcess;
  readonly #hear: (origin: NodeId, message: Uint8Array) => void;
  readonly #machine: RumorMonger;
  /** This node's messages that are being spread, oldest first. */
  readonly #own = new Set<RumorId>();
  /** The subset of those messages that has not been sent directly. */
  readonly #unsent = new Map<RumorId, Uint8Array>();
  #count = 0;
  #timer: TimerHandle | null = null;
  #closed = false;

  /** `hear` receives the messages of the broadcast machines of other nodes. */
  constructor(
    context: ChannelsContext & ChannelsProcess,
    hear: (origin: NodeId, message: Uint8Array) => void,
  ) {
    this.#context = context;
    this.#hear = hear;
    this.#machine = new RumorMonger({ ...OPTIONS, id: context.self });
  }

  /** Brings a message of this node's broadcast machine to the others. */
  spread(message: Uint8Array): void {
    if (message.length > MAX_RUMOR_BYTES || this.#own.size >= MAX_OWN_RUMORS) {
      this.#sendDirectly(message);
      return;
    }
    const { self, incarnation } = this.#context;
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
    for (const peer of this.#peers())
      for (const each of messages)
        this.#context.send(peer, encodeChannelFrame(GUARANTEES.indexOf("rumor"), each));
  }

  /** The other nodes that can be reached now. */
  #peers(): readonly NodeId[] {
    return this.#context.others().filter((node) => this.#context.isUp(node));
  }

  #beginRound(): void {
    // Never `all`: a node that this one cannot reach may be reached by those who hear the rumor.
    this.#step({ type: "peers", peers: this.#peers(), all: false });
    this.#step({ type: "timer", timer: "round" });
  }

  #step(input: RumorInput): void {
    if (this.#closed) return;
    const { clock, random } = this.#context;
    for (const effect of this.#machine.step(clock.now(), input, () => random.next())) this.#run(effect);
  }

  #run(effect: RumorEffect): void {
    switch (effect.type) {
      case "send": {
        const writer = new ByteWriter(256);
        writeRumorMessage(writer, effect.message);
        this.#context.send(effect.to, encodeChannelFrame(RUMORS, writer.finish()));
        return;
      }
      case "deliver": {
        const reader = new ByteReader(effect.rumor.payload);
        this.#hear(nodeId(reader.varint()), reader.raw(reader.remaining));
        return;
      }
      case "removed":
        this.#own.delete(effect.id);
        this.#unsent.delete(effect.id);
        return;
      case "set-timer": {
        const { clock, random } = this.#context;
        const { min, max } = effect;
        this.#timer = clock.setTimer(min + (max - min) * random.next(), () => this.#beginRound());
        return;
      }
      default:
        unreachable(effect);
    }
  }
}

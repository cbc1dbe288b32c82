/**
 * Cluster-wide publish/subscribe: hosts one broadcast group per guarantee, and delivers to local subscribers.
 * See docs/guides/channels.md for the guarantees.
 *
 * Views come from the catalog, which every node applies in the same order (`catalog/channels.ts`). A node
 * joins once a client publishes or subscribes anywhere; until then nothing is sent or written. The system
 * group's leader removes dead members from reliable groups. A removed node rejoins by itself as a new member,
 * and its subscribers are told that they may have missed messages. Best effort needs no agreement on
 * liveness, so it removes nobody.
 */
import { binaryString, ByteReader, ByteWriter, CodecError } from "../../../core/bytes.ts";
import type { NodeId } from "../../../core/ids.ts";
import { Failure } from "../../../core/reply.ts";
import type { TimerHandle } from "../../../core/world.ts";
import { refuseLongChannel } from "../../../data/commands/shard-channels.ts";
import { failureReply } from "../../../data/engine/failures.ts";
import type { ListenerCounts } from "../../../data/engine/state/scope.ts";
import type { Position, View } from "../../../protocols/broadcast/index.ts";
import type {
  ChannelListener,
  Channels as ChannelsApi,
  ChannelsInfo,
  NodeListeners,
  NodeMetrics,
  PublishOutcome,
} from "../../api.ts";
import { type ChannelCommand, type ChannelMembership, NO_CHANNEL_MEMBERS } from "../../catalog/channels.ts";
import { encodeChannelFrame } from "../peers/frames.ts";
import { Census } from "./census.ts";
import type { ChannelsContext, ChannelsProcess } from "./context.ts";
import { FanOut } from "./fan-out.ts";
import { ChannelGroup } from "./group.ts";
import {
  ALL_GUARANTEES,
  GUARANTEES,
  type Guarantee,
  guaranteeOf,
  isBestEffort,
  optionsOf,
} from "./guarantees.ts";
import { ChannelRumors, RUMORS } from "./rumors.ts";
import { Subscriptions } from "./subscriptions.ts";

interface Joining {
  readonly guarantee: Guarantee;
  readonly done: (failure: Failure | null) => void;
  readonly deadline: TimerHandle;
}

const NOT_JOINED =
  "This node is not in the channels' group: the system group has no leader, or a member that does not answer has still to be taken out.";

/** The guarantee code of frames that carry subscription counts. */
const CENSUS = 255;

const SWEEP_MS = 1000;
/** Without membership from peer to peer: a member without a connection for so long is taken out. */
const ABSENT_MS = 10_000;

/** A node that is cut off dismisses its subscribers after so many sweeps, when it also ceases to be ready. */
const DISMISS_AFTER_SWEEPS = 6;

export class Channels implements ChannelsApi {
  readonly #context: ChannelsContext;
  readonly #subscriptions = new Subscriptions();
  readonly #fanOut: FanOut;
  readonly #census: Census;
  readonly #groups = new Map<Guarantee, ChannelGroup>();
  readonly #joining = new Set<Joining>();
  readonly #absentSince = new Map<NodeId, number>();
  readonly #counters = { published: 0, delivered: 0, lost: 0, refused: 0, interruptions: 0 };
  #process: ChannelsProcess | null = null;
  #rumors: ChannelRumors | null = null;
  #membership: ChannelMembership = NO_CHANNEL_MEMBERS;
  /** A membership in which this process missed a view, and which it therefore abandons. */
  #abandoned: number | null = null;
  #wanted = false;
  #changing = false;
  #sweeper: TimerHandle | null = null;
  #cutOffSweeps = 0;
  #closed = false;

  constructor(context: ChannelsContext) {
    this.#context = context;
    this.#fanOut = new FanOut(context.clock, this.#subscriptions);
    this.#census = new Census({
      clock: context.clock,
      subscriptions: this.#subscriptions,
      roundTrip: () => this.#process?.roundTrip() ?? 0,
      peers: () => this.#process?.others().filter((node) => this.#process!.isUp(node)) ?? [],
      send: (to, message) => this.#process!.send(to, encodeChannelFrame(CENSUS, message)),
    });
  }

  /** Also called again after the node's identity has changed; local subscriptions are kept. */
  start(process: ChannelsProcess): void {
    for (const group of this.#groups.values()) group.close();
    this.#groups.clear();
    this.#membership = NO_CHANNEL_MEMBERS;
    this.#abandoned = null;
    this.#process = process;
    const context = { ...this.#context, ...process };
    this.#rumors?.close();
    const rumors = new ChannelRumors(context, (origin, message) =>
      this.#groups.get("rumor")?.onMessage(origin, message),
    );
    this.#rumors = rumors;
    for (const guarantee of GUARANTEES) {
      const group = new ChannelGroup(context, guarantee, {
        ...(guarantee === "rumor" && { spread: (message: Uint8Array) => rumors.spread(message) }),
        deliver: (payload, position) => this.#deliver(payload, position),
        lost: (count) => (this.#counters.lost += count),
        joined: () => this.#joined(guarantee),
        interrupted: () => this.#interrupted(guarantee),
      });
      this.#groups.set(guarantee, group);
    }
    if (this.#wanted) this.#participate();
  }

  /**
   * To be called with every state of the catalog, in their order, and not from within the step that applied
   * it.
   */
  follow(membership: ChannelMembership): void {
    const before = this.#membership;
    if (this.#closed || this.#process === null || membership.epoch <= before.epoch) return;
    const own = this.#own();
    if (own !== null && own.since !== null && membership.epoch > before.epoch + 1)
      this.#abandoned = own.since;
    this.#membership = membership;
    for (const [guarantee, group] of this.#groups) group.enter(this.#viewOf(guarantee));
    const now = this.#own();
    if (now === null || now.since === null) this.#participate();
  }

  /** Throws `CodecError` on what is malformed. */
  onMessage(from: NodeId, code: number, message: Uint8Array): void {
    if (code === CENSUS) {
      this.#census.onMessage(from, message);
      return;
    }
    if (code === RUMORS) {
      this.#rumors?.onMessage(from, message);
      return;
    }
    const guarantee = GUARANTEES[code];
    if (guarantee === undefined) throw new CodecError(`unknown guarantee ${code}`);
    this.#groups.get(guarantee)?.onMessage(from, message);
  }

  onPeerDown(peer: NodeId): void {
    this.#census.onPeerDown(peer);
    for (const group of this.#groups.values()) group.onUnreachable(peer);
  }

  publish(channel: Uint8Array, message: Uint8Array, done: (outcome: PublishOutcome) => void): void {
    this.publishNumbered(channel, message, (outcome) => done(outcome));
  }

  publishNumbered(
    channel: Uint8Array,
    message: Uint8Array,
    done: (outcome: PublishOutcome, position: Position | null) => void,
  ): void {
    const guarantee = guaranteeOf(channel);
    const group = this.#groups.get(guarantee);
    if (group === undefined) {
      this.#counters.refused++;
      done(failureReply("unreachable", "This node does not know yet who it is."), null);
      return;
    }
    const refusal =
      this.#context.refusal?.() ??
      refuseLongChannel(channel.length, this.#subscriptions.patternCount + this.#census.patternCount);
    if (refusal !== null) {
      this.#counters.refused++;
      done(refusal, null);
      return;
    }
    if (!this.#wanted) this.#participate();
    group.publish(encodePayload(channel, message), (outcome) => {
      if (outcome instanceof Failure) {
        this.#counters.refused++;
        done(outcome, null);
        return;
      }
      this.#counters.published++;
      const name = binaryString(channel);
      const position = isBestEffort(guarantee) ? null : outcome;
      this.#census.askOnce(() =>
        done(this.#subscriptions.receivers(name) + this.#census.receivers(name), position),
      );
    });
  }

  follows(channel: Uint8Array, positions: readonly Position[]): boolean {
    if (!this.#wanted) this.#participate();
    return this.#groups.get(guaranteeOf(channel))?.follows(positions) ?? false;
  }

  join(channel: Uint8Array, done: (failure: Failure | null) => void, count = 1): void {
    if (this.#closed) {
      done(failureReply("closing"));
      return;
    }
    const { limit } = this.#context;
    if (this.#subscriptions.count + count > limit) {
      done(failureReply("overloaded", `This node has ${limit} subscriptions at most (maxSubscriptions).`));
      return;
    }
    const guarantee = guaranteeOf(channel);
    if (this.#groups.get(guarantee)?.joined === true) {
      done(null);
      return;
    }
    const { clock, joinTimeout } = this.#context;
    const deadline = clock.setTimer(joinTimeout, () => {
      this.#joining.delete(joining);
      done(failureReply("unreachable", NOT_JOINED));
    });
    const joining: Joining = { guarantee, done, deadline };
    this.#joining.add(joining);
    if (!this.#wanted) this.#participate();
  }

  subscribe(channel: Uint8Array, listener: ChannelListener): void {
    this.#subscriptions.subscribe(channel, listener);
    this.#census.changed("channels", binaryString(channel));
  }

  unsubscribe(channel: Uint8Array, listener: ChannelListener): void {
    this.#subscriptions.unsubscribe(channel, listener);
    this.#census.changed("channels", binaryString(channel));
  }

  subscribePattern(pattern: Uint8Array, listener: ChannelListener): void {
    this.#subscriptions.subscribePattern(pattern, listener);
    this.#census.changed("patterns", binaryString(pattern));
  }

  unsubscribePattern(pattern: Uint8Array, listener: ChannelListener): void {
    this.#subscriptions.unsubscribePattern(pattern, listener);
    this.#census.changed("patterns", binaryString(pattern));
  }

  tellHere(channel: Uint8Array, message: Uint8Array): void {
    this.#fanOut.add(channel, message);
  }

  interruptHere(prefix: string, kind: string): void {
    this.#fanOut.after(() => {
      for (const listener of this.#subscriptions.listenersUnder(prefix)) listener.onInterrupted(kind);
    });
  }

  listeners(done: (listeners: readonly NodeListeners[]) => void): void {
    this.#census.ask(() => done([this.#listenersHere(), ...this.#census.others()]));
  }

  listenerCounts(candidates: () => readonly string[]): ListenerCounts {
    return this.#census.counts(candidates);
  }

  #listenersHere(): NodeListeners {
    const { channelNames, patternNames } = this.#subscriptions;
    return {
      node: this.#process?.self ?? null,
      channels: channelNames,
      patterns: patternNames,
      listenersOf: (channel) => this.#subscriptions.channelListeners(channel),
    };
  }

  describe(): ChannelsInfo {
    const { channelCount, patternCount } = this.#subscriptions;
    return {
      epoch: this.#membership.epoch,
      members: this.#membership.members.map(({ node, since }) => ({ node, reliable: since !== null })),
      channels: channelCount,
      patterns: patternCount,
      counters: this.#counters,
      groups: [...this.#groups].map(([guarantee, group]) => {
        const { order, reliability } = optionsOf(guarantee);
        const { joined, heldBack } = group;
        return { guarantee, order, reliability, joined, heldBack, detail: group.status() };
      }),
    };
  }

  /** Counters and gauges, by their names. */
  metrics(): NodeMetrics {
    const { published, delivered, lost, refused, interruptions } = this.#counters;
    const groups = [...this.#groups.values()];
    return {
      counters: {
        channel_messages_published_total: published,
        channel_messages_delivered_total: delivered,
        channel_messages_lost_total: lost,
        channel_messages_refused_total: refused,
        channel_interruptions_total: interruptions,
      },
      gauges: {
        channels: this.#subscriptions.channelCount,
        channel_patterns: this.#subscriptions.patternCount,
        channel_messages_held_back: groups.reduce((sum, { heldBack }) => sum + heldBack, 0),
      },
    };
  }

  close(): void {
    this.#closed = true;
    this.#census.close();
    this.#rumors?.close();
    this.#sweeper?.cancel();
    for (const { deadline, done } of this.#joining) {
      deadline.cancel();
      done(failureReply("closing"));
    }
    this.#joining.clear();
    for (const group of this.#groups.values()) group.close();
  }

  /** This process's entry, not that of an earlier incarnation of the node. */
  #own(): ChannelMembership["members"][number] | null {
    const { self, incarnation } = this.#process ?? {};
    const own = this.#membership.members.find(({ node }) => node === self);
    return own === undefined || own.life !== incarnation ? null : own;
  }

  /** Leaves out earlier incarnations of this node, and a membership that it has abandoned. */
  #viewOf(guarantee: Guarantee): View {
    const { epoch, members } = this.#membership;
    const { self, incarnation } = this.#process!;
    const isReliable = !isBestEffort(guarantee);
    return {
      epoch,
      members: members.flatMap(({ node, life, joined, since }) => {
        if (node === self && (life !== incarnation || (isReliable && since === this.#abandoned))) return [];
        if (!isReliable) return { node, since: joined };
        return since === null ? [] : { node, since };
      }),
    };
  }

  /** Joins publish/subscribe, and stays a member from now on. */
  #participate(): void {
    this.#wanted = true;
    if (this.#process === null || this.#closed) return;
    this.#propose();
    this.#sweeper ??= this.#context.clock.setTimer(SWEEP_MS, () => this.#sweep());
  }

  #sweep(): void {
    this.#sweeper = this.#context.clock.setTimer(SWEEP_MS, () => this.#sweep());
    this.#propose();
    this.#dismissIfCutOff();
  }

  /**
   * Subscribers would miss the majority's messages without knowing. Those that come back, through a load balancer
   * that is slow to notice or for want of another node, are dismissed again at doubling intervals.
   */
  #dismissIfCutOff(): void {
    this.#cutOffSweeps = this.#process!.isCutOff() ? this.#cutOffSweeps + 1 : 0;
    const doublings = Math.log2(this.#cutOffSweeps / DISMISS_AFTER_SWEEPS);
    if (doublings < 0 || !Number.isInteger(doublings)) return;
    const listeners = new Set(Array.from(this.#subscriptions.all(), ({ listener }) => listener));
    for (const listener of listeners) listener.onInterrupted(ALL_GUARANTEES);
  }

  /** Proposes one change at a time; the next sweep finds any others. */
  #propose(): void {
    const command = this.#nextChange();
    if (command === null || this.#changing) return;
    this.#changing = true;
    this.#process!.change(command, () => (this.#changing = false));
  }

  #nextChange(): ChannelCommand | null {
    const { self, incarnation, decides } = this.#process!;
    const own = this.#own();
    if (own === null || own.since === null) return { type: "channel-join", node: self, life: incarnation };
    if (own.since === this.#abandoned) return { type: "channel-leave", node: self, since: own.since };
    if (!decides()) return null;
    for (const { node, since } of this.#membership.members)
      if (node !== self && since !== null && this.#isGone(node))
        return { type: "channel-leave", node, since };
    return null;
  }

  #isGone(node: NodeId): boolean {
    const { isUp, isDead } = this.#process!;
    if (isUp(node)) {
      this.#absentSince.delete(node);
      return false;
    }
    const now = this.#context.clock.now();
    const since = this.#absentSince.get(node) ?? now;
    this.#absentSince.set(node, since);
    return isDead(node) ?? now - since >= ABSENT_MS;
  }

  #joined(guarantee: Guarantee): void {
    for (const joining of this.#joining) {
      if (joining.guarantee !== guarantee) continue;
      this.#joining.delete(joining);
      joining.deadline.cancel();
      joining.done(null);
    }
  }

  #deliver(payload: Uint8Array, position: Position): void {
    const reader = new ByteReader(payload);
    const channel = reader.bytes();
    this.#counters.delivered++;
    this.#fanOut.add(channel, reader.raw(reader.remaining), position);
  }

  #interrupted(guarantee: Guarantee): void {
    this.#counters.interruptions++;
    this.#context.logger.warn(
      { guarantee },
      "this node was cut off: subscribers to reliable channels may have missed messages",
    );
    const told = new Set<ChannelListener>();
    for (const { listener, channel } of this.#subscriptions.all()) {
      // A pattern may match channels of every guarantee.
      if (told.has(listener) || (channel !== null && guaranteeOf(channel) !== guarantee)) continue;
      told.add(listener);
      listener.onInterrupted(guarantee);
    }
  }
}

function encodePayload(channel: Uint8Array, message: Uint8Array): Uint8Array {
  const writer = new ByteWriter(channel.length + message.length + 4);
  writer.bytes(channel);
  writer.raw(message);
  return writer.finish();
}

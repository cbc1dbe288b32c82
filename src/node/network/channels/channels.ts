/**
 * Cluster-wide publish/subscribe (docs/guides/channels.md). The sequence brings every message to every node, in one
 * order, and the fan-out hands it to the node's subscribers.
 */
import { binaryString } from "../../../core/bytes.ts";
import type { NodeId } from "../../../core/ids.ts";
import { Failure } from "../../../core/reply.ts";
import { OLDEST_PEER_VERSION, type TimerHandle } from "../../../core/world.ts";
import { SINCE } from "../../../core/versions.ts";
import { MAX_CHANNEL_BYTES, refuseLongChannel } from "../../../data/commands/shard-channels.ts";
import { failureReply } from "../../../data/engine/failures.ts";
import type { ListenerCounts } from "../../../data/engine/state/scope.ts";
import type { Position } from "../../../protocols/broadcast/index.ts";
import type {
  ChannelListener,
  Channels as ChannelsApi,
  ChannelsInfo,
  NodeListeners,
  NodeMetrics,
  PublishOutcome,
} from "../../api.ts";
import type { ChannelMembership } from "../../catalog/channels.ts";
import { encodeChannelFrame } from "../peers/frames.ts";
import { BroadcastGroups } from "./broadcast/groups.ts";
import { Census } from "./census.ts";
import type { ChannelsContext, ChannelsProcess } from "./context.ts";
import { FanOut } from "./fan-out.ts";
import { ALL_GUARANTEES, GUARANTEES, guaranteeOf, isBestEffort, MISSED, optionsOf } from "./guarantees.ts";
import { decodeMessage, encodeMessage } from "./sequence/messages.ts";
import { ChannelSequence } from "./sequence/sequence.ts";
import { Subscriptions } from "./subscriptions.ts";

/** The codes of frames, beside those of the broadcast groups. */
export const SEQUENCE = 253;
const CENSUS = 255;

/** Messages are not stored, so a low limit on the values of `default` is no reason to refuse them. */
const MIN_MESSAGE_LIMIT_BYTES = 1024 * 1024;

const SWEEP_MS = 1000;
/** A node that is cut off dismisses its subscribers after so many sweeps, when it also ceases to be ready. */
const DISMISS_AFTER_SWEEPS = 6;

const NO_LEADER = { term: 0, leader: null };
const CUT_OFF = failureReply(
  "unreachable",
  "This node is cut off from the others, and takes no subscribers.",
);
const STARTING = failureReply("unreachable", "This node is still starting.");

export class Channels implements ChannelsApi {
  /** Null until the node has its identity. */
  sequence: ChannelSequence | null = null;
  readonly #context: ChannelsContext;
  readonly #subscriptions = new Subscriptions();
  readonly #fanOut: FanOut;
  readonly #census: Census;
  readonly #counters = { published: 0, delivered: 0, lost: 0, refused: 0, interruptions: 0 };
  /** Joins at a node that has dismissed its subscribers. They end at the next sweep, so that no client spins. */
  readonly #heldJoins: { readonly refuse: (failure: Failure) => void; readonly repeat: () => void }[] = [];
  #process: ChannelsProcess | null = null;
  #groups: BroadcastGroups | null = null;
  /** Subscribers may have joined something other than the present sequence. */
  #hasStrays = false;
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
    this.sequence?.close();
    this.#groups?.close();
    this.#process = process;
    this.#hasStrays = this.#subscriptions.count > 0;
    const deliver = (channel: Uint8Array, message: Uint8Array, position: Position): void => {
      this.#counters.delivered++;
      this.#fanOut.add(channel, message, position);
    };
    const context = { ...this.#context, ...process };
    this.#groups = new BroadcastGroups(context, { deliver, miss: (kind, count) => this.#miss(kind, count) });
    this.sequence = new ChannelSequence({
      ...context,
      timeout: context.joinTimeout,
      audience: {
        deliver: (channel, message, position) => {
          this.#gatherStrays();
          deliver(channel, message, position);
        },
        after: (done) => this.#fanOut.after(done),
        miss: (count) => this.#miss(MISSED, count),
        isEmpty: () => this.#subscriptions.count === 0,
      },
      leadership: () =>
        process.clusterVersion() < SINCE.sequencedChannels ? NO_LEADER : process.leadership(),
      isMember: (node) => process.others().includes(node),
      send: (to, message) => void process.send(to, encodeChannelFrame(SEQUENCE, encodeMessage(message))),
    });
  }

  /** Whether the broadcast groups carry the messages. A node that knows no catalog yet expects the sequence. */
  get #usesGroups(): boolean {
    const version = this.#process?.clusterVersion() ?? 0;
    return (
      this.#context.teaches === true || (version >= OLDEST_PEER_VERSION && version < SINCE.sequencedChannels)
    );
  }

  /**
   * To be called with every state of the catalog, in their order, and not from within the step that applied
   * it.
   */
  follow(membership: ChannelMembership): void {
    if (this.#closed) return;
    if (this.#usesGroups) this.#groups?.follow(membership);
    else this.#gatherStrays();
  }

  onSystemLeader(): void {
    this.#context.clock.defer(() => this.sequence?.followLeader());
  }

  /** Throws `CodecError` on what is malformed. */
  onMessage(from: NodeId, code: number, message: Uint8Array): void {
    if (code === CENSUS) this.#census.onMessage(from, message);
    else if (code === SEQUENCE) {
      // Before messages fill the links. A question that waits behind them is answered too late to be counted.
      this.#census.askAhead();
      this.sequence?.onMessage(from, decodeMessage(message));
    } else this.#groups?.onMessage(from, code, message);
  }

  onPeerDown(peer: NodeId): void {
    this.#census.onPeerDown(peer);
    this.sequence?.onPeerDown(peer);
    this.#groups?.onPeerDown(peer);
  }

  refuseMessage(channel: Uint8Array, message: Uint8Array): Failure | null {
    const most = this.#usesGroups
      ? optionsOf(guaranteeOf(channel)).maxPayloadBytes - channel.length - 4
      : this.#limitFor(message);
    if (most === null) return STARTING;
    if (message.length > most)
      return failureReply(
        "too-large",
        `A message has at most ${most} bytes, and this one has ${message.length}.`,
      );
    if (channel.length > MAX_CHANNEL_BYTES)
      return failureReply("too-large", `A channel's name has at most ${MAX_CHANNEL_BYTES} bytes.`);
    return refuseLongChannel(channel.length, this.#subscriptions.patternCount + this.#census.patternCount);
  }

  /** Null if the message's fate depends on a limit that this node has yet to learn. */
  #limitFor({ length }: Uint8Array): number | null {
    if (length <= MIN_MESSAGE_LIMIT_BYTES) return MIN_MESSAGE_LIMIT_BYTES;
    const ofValues = this.#process?.maxValueBytes() ?? null;
    return ofValues === null ? null : Math.max(ofValues, MIN_MESSAGE_LIMIT_BYTES);
  }

  publish(channel: Uint8Array, message: Uint8Array, done: (outcome: PublishOutcome) => void): void {
    this.publishNumbered(channel, message, (outcome) => done(outcome));
  }

  publishNumbered(
    channel: Uint8Array,
    message: Uint8Array,
    done: (outcome: PublishOutcome, position: Position | null) => void,
  ): void {
    const settle = (outcome: Position | Failure | null): void => {
      if (outcome instanceof Failure) {
        this.#counters.refused++;
        return done(outcome, null);
      }
      this.#counters.published++;
      const position = outcome === null || isBestEffort(guaranteeOf(channel)) ? null : outcome;
      this.countReceivers(channel, (count) => done(count, position));
    };
    const refusal = this.#context.refusal?.() ?? this.refuseMessage(channel, message);
    if (refusal !== null || this.sequence === null) settle(refusal ?? STARTING);
    else if (this.#usesGroups) this.#groups!.publish(channel, message, settle);
    else this.sequence.submit([[channel, message]], null, settle);
  }

  countReceivers(channel: Uint8Array, done: (count: number) => void): void {
    const name = binaryString(channel);
    this.#census.askOnce(() => done(this.#subscriptions.receivers(name) + this.#census.receivers(name)));
  }

  follows(channel: Uint8Array, positions: readonly Position[]): boolean {
    return !this.#usesGroups || (this.#groups?.follows(channel, positions) ?? false);
  }

  join(channel: Uint8Array, done: (failure: Failure | null) => void, count = 1): void {
    const { limit } = this.#context;
    if (this.#closed) return done(failureReply("closing"));
    if (this.#subscriptions.count + count > limit)
      return done(
        failureReply("overloaded", `This node has ${limit} subscriptions at most (maxSubscriptions).`),
      );
    if (this.sequence === null) return done(STARTING);
    this.#sweeper ??= this.#context.clock.setTimer(SWEEP_MS, () => this.#sweep());
    const joined = (failure: Failure | null): void => {
      if (failure !== null || !this.#hasDismissed) done(failure);
      else this.#heldJoins.push({ refuse: done, repeat: () => this.join(channel, done, count) });
    };
    if (!this.#usesGroups) return this.sequence.whenJoined(joined);
    this.#hasStrays = true;
    this.#groups!.join(channel, joined);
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
    if (this.#subscriptions.receivers(binaryString(channel)) > 0) this.#fanOut.add(channel, message);
  }

  whenToldHere(done: () => void): void {
    this.#fanOut.after(done);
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
    const { channelCount: channels, patternCount: patterns } = this.#subscriptions;
    const carried = this.#usesGroups ? this.#groups?.describe() : undefined;
    return { ...(carried ?? this.#describeSequence()), channels, patterns, counters: this.#counters };
  }

  #describeSequence(): Pick<ChannelsInfo, "epoch" | "members" | "groups"> {
    if (this.sequence === null) return { epoch: 0, members: [], groups: [] };
    const { term, members, heldBack, ...detail } = this.sequence.status();
    const group = {
      order: "total",
      reliability: "reliable",
      joined: this.sequence.hasJoined,
      heldBack,
      detail,
    };
    return {
      epoch: term,
      members: members.map((node) => ({ node, reliable: true })),
      groups: GUARANTEES.map((guarantee) => ({ guarantee, ...group })),
    };
  }

  /** Counters and gauges, by their names. */
  metrics(): NodeMetrics {
    const { published, delivered, lost, refused, interruptions } = this.#counters;
    const carrier = this.#usesGroups ? this.#groups : this.sequence?.status();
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
        channel_messages_held_back: carrier?.heldBack ?? 0,
      },
    };
  }

  close(): void {
    this.#closed = true;
    this.#sweeper?.cancel();
    this.#census.close();
    this.sequence?.close();
    this.#groups?.close();
    for (const { refuse } of this.#heldJoins.splice(0)) refuse(failureReply("closing"));
  }

  #sweep(): void {
    this.#sweeper = this.#context.clock.setTimer(SWEEP_MS, () => this.#sweep());
    if (!this.#usesGroups) this.#gatherStrays();
    this.#dismissIfCutOff();
    for (const { refuse, repeat } of this.#heldJoins.splice(0))
      if (this.#hasDismissed) refuse(CUT_OFF);
      else repeat();
  }

  /** They subscribe again, which joins the sequence. */
  #gatherStrays(): void {
    if (!this.#hasStrays) return;
    this.#hasStrays = false;
    this.#miss(MISSED, 0);
  }

  get #hasDismissed(): boolean {
    return this.#cutOffSweeps >= DISMISS_AFTER_SWEEPS;
  }

  /** Subscribers would miss the majority's messages without knowing. Those that come back are refused. */
  #dismissIfCutOff(): void {
    const isCutOff = this.#process!.isCutOff() || this.sequence!.isAdrift;
    this.#cutOffSweeps = isCutOff ? this.#cutOffSweeps + 1 : 0;
    if (this.#cutOffSweeps === DISMISS_AFTER_SWEEPS) this.#interrupt(ALL_GUARANTEES);
  }

  /** `kind`: `MISSED`, or the guarantee of a broadcast group. */
  #miss(kind: string, count: number): void {
    this.#counters.lost += count;
    this.#counters.interruptions++;
    if (this.#subscriptions.count > 0)
      this.#context.logger.warn(
        { messages: count },
        "subscribers are told that they may have missed messages",
      );
    this.#interrupt(kind);
  }

  #interrupt(kind: string): void {
    const isForAll = kind === MISSED || kind === ALL_GUARANTEES;
    this.#fanOut.after(() => {
      const told = new Set<ChannelListener>();
      // A pattern may match channels of every guarantee.
      for (const { listener, channel } of this.#subscriptions.all())
        if (isForAll || channel === null || guaranteeOf(channel) === kind) told.add(listener);
      for (const listener of told) listener.onInterrupted(kind);
    });
  }
}

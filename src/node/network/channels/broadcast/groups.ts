/**
 * Carries messages by the protocol that a channel's name chooses: one broadcast group for each guarantee. Nodes of
 * release 1.4 know only this, and the playground teaches with it.
 *
 * Views come from the catalog, which every node applies in the same order (`catalog/channels.ts`). A node
 * joins once a client publishes or subscribes anywhere; until then nothing is sent or written. The system
 * group's leader removes dead members from reliable groups. A removed node rejoins by itself as a new member,
 * and its subscribers are told that they may have missed messages. Best effort needs no agreement on
 * liveness, so it removes nobody.
 */
import { ByteReader, ByteWriter, CodecError } from "../../../../core/bytes.ts";
import type { NodeId } from "../../../../core/ids.ts";
import type { Failure } from "../../../../core/reply.ts";
import type { TimerHandle } from "../../../../core/world.ts";
import { failureReply } from "../../../../data/engine/failures.ts";
import type { Position, View } from "../../../../protocols/broadcast/index.ts";
import type { ChannelsInfo } from "../../../api.ts";
import {
  type ChannelCommand,
  type ChannelMembership,
  NO_CHANNEL_MEMBERS,
} from "../../../catalog/channels.ts";
import type { ChannelsContext, ChannelsProcess } from "../context.ts";
import { GUARANTEES, type Guarantee, guaranteeOf, isBestEffort, optionsOf } from "../guarantees.ts";
import { ChannelGroup } from "./group.ts";
import { ChannelRumors, RUMORS } from "./rumors.ts";

export interface GroupsCallbacks {
  deliver(channel: Uint8Array, message: Uint8Array, position: Position): void;
  /** Subscribers miss messages of this guarantee: so many, as far as is known. */
  miss(guarantee: Guarantee, count: number): void;
}

interface Joining {
  readonly guarantee: Guarantee;
  readonly done: (failure: Failure | null) => void;
  readonly deadline: TimerHandle;
}

const NOT_JOINED =
  "This node is not in the channels' group: the system group has no leader, or a member that does not answer has still to be taken out.";

const SWEEP_MS = 1000;
/** Without membership from peer to peer: a member without a connection for so long is taken out. */
const ABSENT_MS = 10_000;

export class BroadcastGroups {
  readonly #context: ChannelsContext & ChannelsProcess;
  readonly #groups = new Map<Guarantee, ChannelGroup>();
  readonly #rumors: ChannelRumors;
  readonly #joining = new Set<Joining>();
  readonly #absentSince = new Map<NodeId, number>();
  #membership: ChannelMembership = NO_CHANNEL_MEMBERS;
  /** A membership in which this process missed a view, and which it therefore abandons. */
  #abandoned: number | null = null;
  #changing = false;
  #sweeper: TimerHandle | null = null;

  constructor(context: ChannelsContext & ChannelsProcess, callbacks: GroupsCallbacks) {
    this.#context = context;
    this.#rumors = new ChannelRumors(context, (origin, message) =>
      this.#groups.get("rumor")!.onMessage(origin, message),
    );
    for (const guarantee of GUARANTEES) {
      const group = new ChannelGroup(context, guarantee, {
        ...(guarantee === "rumor" && { spread: (message: Uint8Array) => this.#rumors.spread(message) }),
        deliver: (payload, position) => {
          const reader = new ByteReader(payload);
          callbacks.deliver(reader.bytes(), reader.raw(reader.remaining), position);
        },
        lost: (count) => callbacks.miss(guarantee, count),
        joined: () => this.#joined(guarantee),
        interrupted: () => callbacks.miss(guarantee, 0),
      });
      this.#groups.set(guarantee, group);
    }
  }

  /** To be called with every state of the catalog, in their order. */
  follow(membership: ChannelMembership): void {
    const before = this.#membership;
    if (membership.epoch <= before.epoch) return;
    const own = this.#own();
    if (own !== null && own.since !== null && membership.epoch > before.epoch + 1)
      this.#abandoned = own.since;
    this.#membership = membership;
    for (const [guarantee, group] of this.#groups) group.enter(this.#viewOf(guarantee));
    const now = this.#own();
    if (now === null || now.since === null) this.participate();
  }

  /** Throws `CodecError` on what is malformed. */
  onMessage(from: NodeId, code: number, message: Uint8Array): void {
    const guarantee = GUARANTEES[code];
    if (code === RUMORS) this.#rumors.onMessage(from, message);
    else if (guarantee === undefined) throw new CodecError(`unknown guarantee ${code}`);
    else this.#groups.get(guarantee)!.onMessage(from, message);
  }

  onPeerDown(peer: NodeId): void {
    for (const group of this.#groups.values()) group.onUnreachable(peer);
  }

  publish(channel: Uint8Array, message: Uint8Array, done: (outcome: Position | Failure) => void): void {
    const payload = new ByteWriter(channel.length + message.length + 4);
    payload.bytes(channel);
    payload.raw(message);
    this.#groupOf(channel).publish(payload.finish(), done);
  }

  follows(channel: Uint8Array, positions: readonly Position[]): boolean {
    return this.#groupOf(channel).follows(positions);
  }

  join(channel: Uint8Array, done: (failure: Failure | null) => void): void {
    if (this.#groupOf(channel).joined) return done(null);
    const { clock, joinTimeout } = this.#context;
    const deadline = clock.setTimer(joinTimeout, () => {
      this.#joining.delete(joining);
      done(failureReply("unreachable", NOT_JOINED));
    });
    const joining: Joining = { guarantee: guaranteeOf(channel), done, deadline };
    this.#joining.add(joining);
  }

  describe(): Pick<ChannelsInfo, "epoch" | "members" | "groups"> {
    return {
      epoch: this.#membership.epoch,
      members: this.#membership.members.map(({ node, since }) => ({ node, reliable: since !== null })),
      groups: [...this.#groups].map(([guarantee, group]) => {
        const { order, reliability } = optionsOf(guarantee);
        const { joined, heldBack } = group;
        return { guarantee, order, reliability, joined, heldBack, detail: group.status() };
      }),
    };
  }

  get heldBack(): number {
    return [...this.#groups.values()].reduce((sum, { heldBack }) => sum + heldBack, 0);
  }

  /** Joins the groups, and stays a member from now on. */
  participate(): void {
    this.#sweeper ??= this.#context.clock.setTimer(SWEEP_MS, () => {
      this.#sweeper = null;
      this.participate();
    });
    this.#propose();
  }

  close(): void {
    this.#rumors.close();
    this.#sweeper?.cancel();
    for (const { deadline, done } of this.#joining) {
      deadline.cancel();
      done(failureReply("closing"));
    }
    this.#joining.clear();
    for (const group of this.#groups.values()) group.close();
  }

  #groupOf(channel: Uint8Array): ChannelGroup {
    if (this.#sweeper === null) this.participate();
    return this.#groups.get(guaranteeOf(channel))!;
  }

  /** This process's entry, not that of an earlier incarnation of the node. */
  #own(): ChannelMembership["members"][number] | null {
    const { self, incarnation } = this.#context;
    const own = this.#membership.members.find(({ node }) => node === self);
    return own === undefined || own.life !== incarnation ? null : own;
  }

  /** Leaves out earlier incarnations of this node, and a membership that it has abandoned. */
  #viewOf(guarantee: Guarantee): View {
    const { epoch, members } = this.#membership;
    const { self, incarnation } = this.#context;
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

  /** Proposes one change at a time; the next sweep finds any others. */
  #propose(): void {
    const command = this.#nextChange();
    if (command === null || this.#changing) return;
    this.#changing = true;
    this.#context.change(command, () => (this.#changing = false));
  }

  #nextChange(): ChannelCommand | null {
    const { self, incarnation, decides } = this.#context;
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
    const { isUp, isDead } = this.#context;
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
}

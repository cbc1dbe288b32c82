/**
 * Lets the callers of a node see the writes that went through it to merging shards. The node sends all
 * requests for a shard to one replica, its *home*, and remembers the causal context of the last write to each
 * hash slot. When the home changes, a slot waits briefly for the new one to have that context.
 */
import { sameBytes } from "../../core/bytes.ts";
import type { GroupId, NodeId } from "../../core/ids.ts";
import { hashSlot } from "../../core/placement/hash-slot.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { overlap } from "../../core/replication/quorum-sets.ts";
import { eventsOf, type Seen } from "../../core/replication/seen.ts";
import { EMPTY } from "../../data/engine/keys/keys.ts";
import {
  type CausalContext,
  causalContexts,
  EMPTY_CONTEXT,
  fromBytes,
  toBytes,
} from "../../data/merging/lattices/index.ts";
import { internalCall } from "../../data/shard/internal-call.ts";
import { deleteWhere, type Gone } from "../../core/gone.ts";
import { servingHolders } from "../catalog/quorums.ts";
import type { NodeContext } from "../context.ts";
import { Request } from "../replicas/request.ts";

/** How long requests wait for a new home to catch up. Then availability comes first. */
const CATCH_UP_MS = 1000;
/** How long a holder that could not serve a request is passed over. */
const AVOID_MS = 5000;
const PROBE_PAUSE_MS = 20;

/** The slot of writes whose keys are not known. Every request waits for them. */
const ANY_SLOT = -1;

class WriterSession {
  home: NodeId | null = null;
  /** Since when slots have been missing. */
  movedAt: Millis = 0;
  /** Whether the home has told what it has. */
  hasAnswered = false;
  isProbing = false;
  /** A write was acknowledged without the keyspace's own quorum of holders. */
  hasWeakWrites = false;
  readonly written = new Map<number, CausalContext>();
  /** The slots whose writes the home may lack. */
  readonly missing = new Set<number>();
  readonly avoidedUntil = new Map<NodeId, Millis>();
}

export class OwnWrites {
  readonly #node: NodeContext;
  readonly #ask: (request: Request, node: NodeId) => void;
  /** None for a shard whose home is this node's own replica, unless that lacks writes. */
  readonly #sessions = new Map<GroupId, WriterSession>();
  /** The writes of one batch come with the same context. */
  #last: { readonly bytes: Uint8Array; readonly context: CausalContext } = {
    bytes: EMPTY,
    context: EMPTY_CONTEXT,
  };

  constructor(node: NodeContext, ask: (request: Request, node: NodeId) => void) {
    this.#node = node;
    this.#ask = ask;
  }

  /** The other holder to ask, a nearby one if possible. Null if none is known to serve. */
  holderFor(request: Request, givesWay: (node: NodeId) => boolean): NodeId | null {
    const { self, transport, clock } = this.#node;
    const table = this.#node.table();
    const { home, avoidedUntil } = this.#sessionOf(request.group);
    const isOther = (node: NodeId): boolean => node !== self && transport.isUp(node);
    const isWelcome = (node: NodeId): boolean =>
      !avoidedUntil.has(node) || avoidedUntil.get(node)! <= clock.now();
    const serving = servingHolders(table.group(request.group)!).filter(isOther);
    const nearby = table.nearby(self, request).filter((node) => isOther(node) && isWelcome(node));
    const welcome = nearby.length > 0 ? nearby : serving.filter(isWelcome);
    const holders = welcome.every(givesWay) ? welcome : welcome.filter((node) => !givesWay(node));
    if (home !== null && holders.includes(home)) return home;
    if (holders.length > 0) return holders[(self + request.group) % holders.length]!;
    return serving.sort((a, b) => avoidedUntil.get(a)! - avoidedUntil.get(b)!)[0] ?? null;
  }

  avoid(group: GroupId, holder: NodeId): void {
    this.#sessions.get(group)?.avoidedUntil.set(holder, this.#node.clock.now() + AVOID_MS);
  }

  /** Makes `home` the home of the request's shard, and says whether the request may go there now. */
  admit(request: Request, home: NodeId, isOwnReplica: boolean): boolean {
    const { group, write } = request;
    if (isOwnReplica && !this.#sessions.has(group)) return true;
    const session = this.#sessionOf(group);
    if (session.home !== home) {
      session.home = home;
      this.#await(group, session, session.written.keys());
    }
    if (write) {
      if (eventsOf(request.atLeast) === null) request.atLeast = EMPTY;
      request.onSeen = (seen) => this.#note(request, home, seen);
      session.hasWeakWrites ||= request.quorum !== null || (home === this.#node.self && !isOwnReplica);
    }
    const { missing } = session;
    if (missing.size === 0) {
      if (isOwnReplica) this.#sessions.delete(group);
      return true;
    }
    if (!write && this.#findsWritesItself(request, session)) return true;
    const slots = slotsOf(request);
    const isMissing = slots.length === 0 || missing.has(ANY_SLOT) || slots.some((slot) => missing.has(slot));
    return !isMissing || this.#isOverdue(session);
  }

  #isOverdue({ movedAt }: WriterSession): boolean {
    return this.#node.clock.now() - movedAt >= CATCH_UP_MS + 2 * this.#node.roundTrips.farthest;
  }

  /** Forgets shards that are gone. */
  sweep(): void {
    for (const group of this.#sessions.keys())
      if (!this.#node.table().merges(group)) this.#sessions.delete(group);
  }

  /** Whether the read brings a session of its own, or its quorum meets that of every write. */
  #findsWritesItself({ group, atLeast, quorum }: Request, { hasWeakWrites }: WriterSession): boolean {
    if (eventsOf(atLeast) !== null) return true;
    const keyspace = this.#node.table().keyspaceOfGroup(group)!;
    return (
      quorum === null &&
      !hasWeakWrites &&
      keyspace.quorum !== null &&
      overlap(keyspace.quorum, keyspace.replicas)
    );
  }

  forget(gone: Gone): void {
    for (const { avoidedUntil } of this.#sessions.values()) deleteWhere(gone.node, avoidedUntil);
  }

  #sessionOf(group: GroupId): WriterSession {
    let session = this.#sessions.get(group);
    if (session !== undefined) return session;
    this.#sessions.set(group, (session = new WriterSession()));
    // The node's own replica has been the home so far, and no slots are noted for that.
    const replica = this.#node.replicas.get(group);
    if (replica?.kind === "merging" && replica.machine.isReady)
      session.written.set(ANY_SLOT, this.#decode(replica.state.summary.context()));
    return session;
  }

  #decode(bytes: Uint8Array): CausalContext {
    if (!sameBytes(bytes, this.#last.bytes))
      this.#last = { bytes: new Uint8Array(bytes), context: fromBytes(causalContexts, bytes) };
    return this.#last.context;
  }

  #note(write: Request, at: NodeId, seen: Seen): void {
    const session = this.#sessions.get(write.group);
    const events = eventsOf(seen);
    if (session === undefined || events === null) return;
    const context = this.#decode(events);
    const slots = slotsOf(write);
    if (slots.length === 0) slots.push(ANY_SLOT);
    for (const slot of slots) {
      const before = session.missing.has(slot) || at !== session.home ? session.written.get(slot) : undefined;
      session.written.set(slot, before === undefined ? context : causalContexts.join(before, context));
    }
    if (at !== session.home) this.#await(write.group, session, slots);
  }

  #await(group: GroupId, session: WriterSession, slots: Iterable<number>): void {
    if (session.missing.size === 0) session.movedAt = this.#node.clock.now();
    for (const slot of slots) session.missing.add(slot);
    session.hasAnswered = false;
    if (!session.isProbing) this.#probe(group, session, false);
  }

  /** Asks the home for its context. Every other probe `insists` on what is missing, so that the home fetches it. */
  #probe(group: GroupId, session: WriterSession, insists: boolean): void {
    const { clock, roundTrips } = this.#node;
    const { home, missing, written } = session;
    if (this.#isOverdue(session)) {
      for (const slot of missing) written.delete(slot);
      missing.clear();
    }
    session.isProbing = missing.size > 0;
    if (!session.isProbing) return;
    let wanted = EMPTY_CONTEXT;
    if (insists) for (const slot of missing) wanted = causalContexts.join(wanted, written.get(slot)!);
    const probe = {
      group,
      operation: { kind: "command", ...internalCall(".dbsize") },
      write: false,
      quorum: 1,
      atLeast: toBytes(causalContexts, wanted),
      deadline: clock.now() + (insists ? CATCH_UP_MS / 2 : CATCH_UP_MS) + 2 * roundTrips.farthest,
    } as const;
    const request = new Request(probe, null, (_reply, failure, seen) => {
      const events = eventsOf(seen ?? 0);
      if (events !== null && home === session.home) {
        const known = this.#decode(events);
        for (const slot of missing) if (causalContexts.leq(written.get(slot)!, known)) missing.delete(slot);
        session.hasAnswered = true;
      } else if (failure !== null && !insists) this.avoid(group, home!);
      clock.setTimer(PROBE_PAUSE_MS, () => this.#probe(group, session, session.hasAnswered && !insists));
    });
    this.#ask(request, home!);
  }
}

function slotsOf({ operation }: Request): number[] {
  if (operation.kind !== "command") return [];
  const { spec, args } = operation;
  return spec.keys(args).map((at) => hashSlot(args[at]!));
}

/** Numbers the batches of all nodes during one term, and sends them on at a pace that subscribers can follow. */
import type { NodeId } from "../../../../core/ids.ts";
import { type SequenceContext, TICK_MS } from "./context.ts";
import type { SequenceCopy } from "./copy.ts";
import { type Entry, type Message, OPENING, originOf, type Standing } from "./messages.ts";
import { NO_PARTS } from "./parts.ts";
import { SendWindow } from "./window.ts";

/** Publishers wait while the subscribers of a node are so far behind. */
const MAX_LAG_BYTES = 8 << 20;
/** Up to this lag small batches of other origins pass a burst, so that it slows only its own lane. */
const MAX_LAG_OF_SMALL_BYTES = 40 << 20;
const SMALL_BYTES = 16 << 10;
const PAGE_BYTES = 64 << 10;
/** Nobody waits for a node that has been silent for so long. */
const PATIENCE_MS = 1000;

interface Follower {
  readonly node: NodeId;
  readonly round: number;
  readonly window: SendWindow;
  sent: number;
  /** The commit that it was told. */
  commit: number;
  /** It has not acknowledged anything in this round, or since its connection broke. */
  isInDoubt: boolean;
  match: number;
  heard: number;
  listens: boolean;
  silentTicks: number;
}

export class Sequencer {
  readonly #context: SequenceContext;
  readonly #copy: SequenceCopy;
  readonly #term: number;
  readonly #opening: number;
  readonly #followers = new Map<NodeId, Follower>();
  /** The last batch that was taken from each origin. */
  readonly #taken = new Map<number, { readonly life: number; readonly number: number }>();
  /** Batches that wait for a slow node. Each origin's window bounds its share. */
  readonly #waiting: Entry[] = [];
  #rounds = 0;
  #isAdvancing = false;

  /** `isWhole`: the copy surely has all that was ever committed. */
  constructor(context: SequenceContext, copy: SequenceCopy, term: number, isWhole: boolean) {
    this.#context = context;
    this.#copy = copy;
    this.#term = term;
    const brokenAt = Math.max(Math.floor(context.clock.wall()), copy.summary.unbrokenSince + 1);
    copy.open({ term, origin: OPENING, life: 0, number: isWhole ? 0 : brokenAt, body: NO_PARTS });
    this.#opening = copy.tail.last;
  }

  get followers(): readonly NodeId[] {
    return [...this.#followers.keys()];
  }

  onStanding(node: NodeId, round: number, standing: Standing): void {
    const known = this.#followers.get(node);
    if (known === undefined || round === known.round) this.#start(node, standing);
    // Its request may have crossed the answer. If not, it rejects this page.
    else if (round === 0) this.#send(known, 0);
    this.advance();
  }

  onAck(node: NodeId, { round, match, heard, listens }: Message<"ack">): void {
    const follower = this.#followers.get(node);
    if (follower?.round !== round) return;
    const { tail } = this.#copy;
    const { match: before, sent, window } = follower;
    follower.match = Math.min(match, sent);
    if (follower.match > before)
      window.onArrival(tail.bytes(before, follower.match), tail.bytes(before, sent), sent < tail.last);
    follower.heard = Math.min(heard, sent);
    follower.listens = listens;
    follower.isInDoubt = false;
    follower.silentTicks = 0;
    this.advance();
  }

  onSubmit(node: NodeId, { round, lane, after, life, number, body }: Message<"submit">): void {
    const origin = originOf(node, lane);
    const term = this.#term;
    const last = this.#taken.get(origin);
    const taken = last?.life === life ? last.number : 0;
    if (after > taken) this.#context.send(node, { type: "again", term, round, lane });
    else if (number > taken) {
      this.#taken.set(origin, { life, number });
      this.#waiting.push({ term, origin, life, number, body });
      this.advance();
    }
  }

  onPeerDown(peer: NodeId): void {
    const follower = this.#followers.get(peer);
    if (follower !== undefined) follower.isInDoubt = true;
    this.advance();
  }

  tick(): void {
    const { self, voters, isMember, isUp, send } = this.#context;
    // A voter without the tail would make the next sequencer doubt that it has everything.
    for (const node of voters())
      if (node !== self && !this.#followers.has(node)) send(node, { type: "invite", term: this.#term });
    for (const follower of this.#followers.values()) {
      const { node, sent, heard, isInDoubt } = follower;
      if (!isMember(node)) this.#followers.delete(node);
      // The last page or its acknowledgement may be lost.
      const isSilent = (isInDoubt || heard < sent) && follower.silentTicks++ > 0;
      if (isSilent && isUp(node)) this.#send(follower, 0);
    }
    this.advance();
  }

  /** Numbers, sends, commits and forgets what it can. */
  advance(): void {
    // Delivering calls back.
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    const copy = this.#copy;
    const followers = [...this.#followers.values()];
    const awaited = followers.filter((follower) => this.#isAwaited(follower));
    const slowest = Math.min(...awaited.map(({ heard }) => heard));
    const voters = this.#context.voters();
    for (;;) {
      this.#commit(voters);
      const next = this.#nextAt(copy.tail.bytes(Math.min(slowest, copy.heard)));
      if (next === undefined) break;
      copy.add(next);
    }
    for (const follower of followers) this.#feed(follower);
    copy.tail.trim(Math.min(slowest, copy.commit), this.#context.clock.now());
    this.#isAdvancing = false;
  }

  /** Takes the batch that may be numbered while subscribers are so far behind. */
  #nextAt(lag: number): Entry | undefined {
    if (lag < MAX_LAG_BYTES) return this.#waiting.shift();
    if (lag >= MAX_LAG_OF_SMALL_BYTES) return undefined;
    const held = new Set<number>();
    for (const [at, { origin, body }] of this.#waiting.entries()) {
      if (body.length > SMALL_BYTES) held.add(origin);
      else if (!held.has(origin)) return this.#waiting.splice(at, 1)[0];
    }
    return undefined;
  }

  #isAwaited({ node, listens, silentTicks }: Follower): boolean {
    const { isUp, givesWay, roundTrip } = this.#context;
    if (!listens || !isUp(node) || givesWay(node)) return false;
    return silentTicks * TICK_MS < PATIENCE_MS + roundTrip();
  }

  #commit(voters: readonly NodeId[]): void {
    const { self } = this.#context;
    const matches = voters.map((node) =>
      node === self ? this.#copy.tail.last : (this.#followers.get(node)?.match ?? 0),
    );
    const index = matches.sort((a, b) => b - a)[Math.floor(voters.length / 2)]!;
    // As in Raft, a majority for an entry of an earlier term does not keep it from being replaced.
    if (index >= this.#opening) this.#copy.commitUpTo(index);
  }

  /** Null: what the node needs next is forgotten. */
  #start(node: NodeId, standing: Standing | null): void {
    const copy = this.#copy;
    const goesOn = standing !== null && copy.continues(standing);
    const sent = goesOn ? standing.commit : copy.commit;
    const follower: Follower = {
      node,
      round: ++this.#rounds,
      window: new SendWindow(),
      sent,
      commit: 0,
      isInDoubt: true,
      match: sent,
      heard: sent,
      listens: goesOn,
      silentTicks: 0,
    };
    this.#followers.set(node, follower);
    if (!goesOn) this.#context.send(node, copy.reset(this.#term));
    this.#send(follower, 0);
  }

  #feed(follower: Follower): void {
    const { tail, commit } = this.#copy;
    if (follower.isInDoubt) return;
    if (tail.termAt(follower.match) === undefined) return this.#start(follower.node, null);
    // A node holds what its subscribers have not had, which must not be more than a tail.
    if (tail.termAt(follower.heard) === undefined) return;
    while (follower.sent < tail.last && tail.bytes(follower.match, follower.sent) < follower.window.bytes)
      this.#send(follower, PAGE_BYTES);
    if (follower.commit < Math.min(commit, follower.sent)) this.#send(follower, 0);
  }

  /** Sends the next page, of about so many bytes. */
  #send(follower: Follower, bytes: number): void {
    const { self, send } = this.#context;
    const { node, round, sent } = follower;
    const copy = this.#copy;
    if (copy.tail.termAt(sent) === undefined) return this.#start(node, null);
    const page = copy.page(this.#term, round, sent, bytes);
    follower.sent += page.entries.length;
    // Where two are a majority, an entry is committed as it arrives, which saves its publisher a round trip.
    const voters = this.#context.voters();
    const decides = voters.length <= 3 && voters.includes(self) && voters.includes(node);
    follower.commit =
      decides && follower.sent >= this.#opening ? follower.sent : Math.min(copy.commit, follower.sent);
    send(node, { ...page, commit: follower.commit });
  }
}

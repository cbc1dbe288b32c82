/** Brings all that earlier sequencers have committed to a new one, before it numbers anything (SPEC.md, S3). */
import type { NodeId } from "../../../../core/ids.ts";
import { type SequenceContext, TICK_MS } from "./context.ts";
import type { SequenceCopy, Page } from "./copy.ts";
import type { Standing } from "./messages.ts";

/** For so long it waits for voters whose answers could prove that nothing is lost. */
const PATIENCE_MS = 1000;

const isAhead = (one: Standing, other: Standing): boolean =>
  one.lastTerm > other.lastTerm || (one.lastTerm === other.lastTerm && one.last > other.last);

export class Takeover {
  /** The nodes that have promised to ignore earlier sequencers. */
  readonly standings = new Map<NodeId, Standing>();
  readonly #context: SequenceContext;
  readonly #copy: SequenceCopy;
  readonly #term: number;
  readonly #done: (isWhole: boolean) => void;
  readonly #remembers: boolean;
  /** The node whose entries the copy is taking over. */
  #source: NodeId | null = null;
  #isFetching = false;
  #ticks = 0;
  #fetchAgainAt = 0;

  constructor(context: SequenceContext, copy: SequenceCopy, term: number, done: (isWhole: boolean) => void) {
    this.#context = context;
    this.#copy = copy;
    this.#term = term;
    this.#done = done;
    this.#remembers = copy.hasJoined;
  }

  onStanding(from: NodeId, standing: Standing): void {
    this.standings.set(from, standing);
    this.#decide();
  }

  onPage(from: NodeId, page: Page): void {
    if (from !== this.#source || !this.#copy.take(page, false)) return;
    this.#isFetching = false;
    this.#decide();
  }

  onPeerDown(peer: NodeId): void {
    this.standings.delete(peer);
    if (peer === this.#source) this.#isFetching = false;
  }

  tick(): void {
    const { self, voters, send } = this.#context;
    for (const node of voters())
      if (node !== self && !this.standings.has(node)) send(node, { type: "invite", term: this.#term });
    if (++this.#ticks >= this.#fetchAgainAt) this.#isFetching = false;
    this.#decide();
  }

  #decide(): void {
    if (this.#isFetching) return;
    const { self, isUp, roundTrip } = this.#context;
    const voters = this.#context.voters();
    const hasAnswered = (node: NodeId): boolean => node === self || this.standings.has(node);
    const remembers = (node: NodeId): boolean =>
      node === self ? this.#remembers : this.standings.get(node)?.remembers === true;
    const majority = Math.floor(voters.length / 2) + 1;
    // Every majority that has acknowledged an entry then includes one of them.
    const isWhole = voters.filter(remembers).length + majority > voters.length;
    const mayHearMore = voters.some((node) => !hasAnswered(node) && isUp(node));
    if (voters.filter(hasAnswered).length < majority) return;
    if (!isWhole && mayHearMore && this.#ticks * TICK_MS < PATIENCE_MS + roundTrip()) return;
    let best = this.#copy.standing;
    let source: NodeId | null = null;
    for (const [node, standing] of this.standings)
      if (isAhead(standing, best)) [source, best] = [node, standing];
    if (source === null) this.#done(isWhole);
    else this.#fetch(source);
  }

  #fetch(source: NodeId): void {
    if (source !== this.#source) this.#copy.forgetMatch();
    this.#source = source;
    this.#isFetching = true;
    // The wait doubles, since a large page on a slow link looks like a lost one.
    this.#fetchAgainAt = 2 * this.#ticks + 2;
    const { standing, match, tail } = this.#copy;
    // Entries that an earlier page has brought need not come again.
    const from = match === null ? standing : { ...standing, commit: match, commitTerm: tail.termAt(match)! };
    this.#context.send(source, { type: "fetch", term: this.#term, standing: from });
  }
}

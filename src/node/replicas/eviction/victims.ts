/**
 * Chooses keys to evict. A search reads the shard page by page, several keys for each that is evicted, and keeps
 * those with the lowest scores in a pool.
 *
 * Neighbouring keys are often alike, so consecutive pages are no sample. The first round, the *survey*, therefore
 * reads the whole shard. Later rounds know where pages begin, and read them in random order.
 */
import { binaryString } from "../../../core/bytes.ts";
import { SeededRandom } from "../../../data/engine/state/random.ts";
import { type CandidatePage, CANDIDATES_PER_PAGE } from "../../../data/shard/eviction/candidates.ts";

const SAMPLES_PER_VICTIM = 6;
/** What a page counts for at least, so that the search stays bounded where few keys may be evicted. */
const MIN_SAMPLES_PER_PAGE = 16;
const MAX_POOL_KEYS = 16_384;
const MAX_POOL_BYTES = 2 * 1024 * 1024;
/** Writers wait for no more of the survey than this. */
const AWAITED_SURVEY_PAGES = 200;

export interface Victim {
  readonly key: string;
  readonly version: number;
  readonly score: number;
  /** As `Loans.rank`. */
  readonly rank: number;
  /** The `order` of its last use when it was scored; 0 if none is known. */
  readonly used: number;
}

/** Ids from `from` on and below `to`, which is empty for the end of the space. */
interface Span {
  readonly from: string;
  readonly to: string;
}

const EVERYTHING: Span = { from: "", to: "" };

export class Victims {
  /** Set after a whole round without a candidate: the command number at its start. */
  noneSince: number | null = null;
  /** Whether this round has passed over keys that may be evicted later. */
  sawKeysInUse = false;
  readonly #isSorted: boolean;
  readonly #isUnused: (victim: Victim) => boolean;
  readonly #random = new SeededRandom();
  readonly #pool = new Map<string, Victim>();
  /** The lowest score last. */
  #ranking: Victim[] = [];
  /** The rest of this round; the next span last. */
  readonly #unread: Span[] = [EVERYTHING];
  readonly #read: { readonly from: string; readonly keys: number }[] = [];
  #roundStart = 0;
  #isSurveying = true;
  /** Keys to look at before the next eviction. */
  #samplesDue = 0;

  /** `isSorted`: pages come in the order of their scores, so the first candidates are the best. */
  constructor(isSorted: boolean, isUnused: (victim: Victim) => boolean) {
    this.#isSorted = isSorted;
    this.#isUnused = isUnused;
    this.#random.reseed(1, 1);
  }

  get isSurveying(): boolean {
    return this.#isSurveying;
  }

  get nextSpan(): Span {
    return this.#unread.at(-1)!;
  }

  needsPage(holdsWrites: boolean): boolean {
    if (this.#isSurveying && (!holdsWrites || this.#read.length < AWAITED_SURVEY_PAGES)) return true;
    return this.#samplesDue > 0 || this.peek() === undefined;
  }

  /** The best victim, passing over keys that were used after they were scored. */
  peek(): Victim | undefined {
    for (; this.#ranking.length > 0; this.#ranking.pop()) {
      const victim = this.#ranking.at(-1)!;
      if (this.#isUnused(victim)) return victim;
      this.#pool.delete(victim.key);
    }
    return undefined;
  }

  take(count: number, keysBytes: number): readonly Victim[] {
    const taken: Victim[] = [];
    for (let bytes = 0; taken.length < count && bytes < keysBytes && this.peek() !== undefined;) {
      const victim = this.#ranking.pop()!;
      this.#pool.delete(victim.key);
      taken.push(victim);
      bytes += victim.key.length;
    }
    this.#samplesDue += SAMPLES_PER_VICTIM * taken.length;
    return taken;
  }

  /** Returns the end of what was taken last, which was not needed. */
  putBack(victims: readonly Victim[]): void {
    for (const victim of victims.toReversed()) this.#keep(victim);
    this.#samplesDue -= SAMPLES_PER_VICTIM * victims.length;
  }

  /** Takes the first page of `nextSpan`, which was asked for at the command number `version`. */
  add([next, inUse, candidates]: CandidatePage, version: number): void {
    if (this.#read.length === 0) {
      this.#roundStart = version;
      this.sawKeysInUse = false;
    }
    this.sawKeysInUse ||= inUse > 0;
    const { from, to } = this.#unread.pop()!;
    this.#read.push({ from, keys: candidates.length });
    this.#samplesDue = Math.max(0, this.#samplesDue) - Math.max(MIN_SAMPLES_PER_PAGE, candidates.length);
    this.#merge(candidates);
    const hasBest = this.#isSorted && candidates.length > 0;
    if (next !== null && !hasBest) this.#schedule({ from: binaryString(next), to });
    if (this.#unread.length === 0) this.#endRound();
  }

  #merge(candidates: CandidatePage[2]): void {
    const pool = this.#pool;
    const worst = pool.size < MAX_POOL_KEYS ? Infinity : this.#ranking[0]!.score;
    const stale = new Set<Victim>();
    for (const [name, version, { value: score }, rank, { value: used }] of candidates) {
      const key = binaryString(name);
      const known = pool.get(key);
      if (known !== undefined) stale.add(known);
      if (known !== undefined || score < worst) this.#keep({ key, version, score, rank, used });
    }
    const ranking = this.#ranking.filter((victim) => !stale.has(victim)).sort((a, b) => b.score - a.score);
    let first = ranking.length;
    for (let bytes = 0; first > 0 && ranking.length - first < MAX_POOL_KEYS && bytes < MAX_POOL_BYTES;)
      bytes += ranking[--first]!.key.length;
    for (const { key } of ranking.splice(0, first)) pool.delete(key);
    this.#ranking = ranking;
  }

  #keep(victim: Victim): void {
    this.#pool.set(victim.key, victim);
    this.#ranking.push(victim);
  }

  /** Gives the span a random place in the rest of the round. */
  #schedule(span: Span): void {
    const unread = this.#unread;
    const at = Math.floor(this.#random.next() * (unread.length + 1));
    unread.push(unread[at] ?? span);
    unread[at] = span;
  }

  /** The next round has the pages of this one as its spans, with small neighbours joined. */
  #endRound(): void {
    const read = this.#read.splice(0).sort((a, b) => (a.from < b.from ? -1 : 1));
    this.#isSurveying = false;
    if (read.every(({ keys }) => keys === 0)) this.noneSince = this.#roundStart;
    let from = "";
    let keys = 0;
    for (const page of read) {
      if (keys + page.keys > CANDIDATES_PER_PAGE) {
        this.#schedule({ from, to: page.from });
        [from, keys] = [page.from, 0];
      }
      keys += page.keys;
    }
    // Reading the only page again would show nothing new.
    if (from === "") this.#samplesDue = Math.min(0, this.#samplesDue);
    this.#schedule({ from, to: "" });
  }
}

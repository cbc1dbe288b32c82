/**
 * Chooses keys to evict. The search goes round the shard, a window of a few pages at a time, and takes the
 * quarter with the lowest scores. Neighbouring keys are often alike, so a window of a large shard is compared
 * with what the other windows of the last round have kept.
 */
import { binaryString } from "../../core/bytes.ts";
import { type CandidatePage, CANDIDATES_PER_PAGE } from "../../data/shard/eviction/candidates.ts";

const PAGES_PER_WINDOW = 8;
const CHOSEN_SHARE = 1 / 4;
/** A window gives up at least this share, so that writes never wait for a whole round. */
const MIN_CHOSEN_SHARE = 1 / 32;
const SAMPLES_PER_WINDOW = 32;
const MAX_WINDOWS = 256;

export interface Victim {
  readonly key: string;
  readonly version: number;
  readonly score: number;
  /** The shard's command number when the search for it began. */
  readonly chosenAt: number;
}

export class Victims {
  /** The lowest score first. */
  chosen: Victim[] = [];
  /** Where the next page begins. */
  cursor = "";
  /** Set after a whole round without a candidate: the command number at its start. */
  noneSince: number | null = null;
  /** Whether this round has passed over keys that may be evicted later. */
  sawKeysInUse = false;
  readonly #isSorted: boolean;
  #window: Victim[] = [];
  #pages = 0;
  #roundStart = 0;
  #roundHasCandidates = false;
  #kept: (readonly number[])[] = [];

  /** `isSorted`: pages come in the order of their scores, so the first candidates are the best. */
  constructor(isSorted: boolean) {
    this.#isSorted = isSorted;
  }

  /** Takes the page that was asked for at the command number `version`, of a shard with so many keys. */
  add([next, inUse, candidates]: CandidatePage, version: number, keys: number): void {
    if (this.cursor === "") {
      this.#roundStart = version;
      this.#roundHasCandidates = this.sawKeysInUse = false;
    }
    for (const [key, written, { value }] of candidates)
      this.#window.push({ key: binaryString(key), version: written, score: value, chosenAt: version });
    this.#roundHasCandidates ||= candidates.length > 0;
    this.sawKeysInUse ||= inUse > 0;
    const startsOver = next === null || (this.#isSorted && candidates.length > 0);
    this.cursor = startsOver ? "" : binaryString(next);
    if (next === null && !this.#roundHasCandidates) this.noneSince = this.#roundStart;
    if (startsOver || ++this.#pages === PAGES_PER_WINDOW) this.#choose(keys);
  }

  #choose(keys: number): void {
    const window = this.#window.sort((a, b) => a.score - b.score);
    this.#window = [];
    this.#pages = 0;
    if (window.length === 0) return;
    const others = this.#isSorted ? 0 : Math.ceil(keys / (PAGES_PER_WINDOW * CANDIDATES_PER_PAGE)) - 1;
    this.#kept.splice(0, this.#kept.length - Math.min(MAX_WINDOWS, Math.max(0, others)));
    const scores = [...this.#kept.flat(), ...samplesOf(window)].sort((a, b) => a - b);
    const threshold = scores[Math.floor(scores.length * CHOSEN_SHARE)]!;
    const below = window.filter(({ score }) => score < threshold).length;
    this.chosen = window.splice(0, Math.max(below, Math.ceil(window.length * MIN_CHOSEN_SHARE)));
    this.#kept.push(samplesOf(window));
  }
}

/** Evenly spaced scores of a sorted window; fewer for a small one, which stands for fewer keys. */
function samplesOf(window: readonly Victim[]): number[] {
  const length = Math.min(window.length, SAMPLES_PER_WINDOW);
  return Array.from({ length }, (_, at) => window[Math.floor((at * window.length) / length)]!.score);
}

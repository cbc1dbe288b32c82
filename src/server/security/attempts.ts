/**
 * Rate limiting of logins. Each counter of wrong passwords allows some free failures, then imposes a wait
 * that doubles:
 *
 *   user at address    5 free    guessing one password from one place; reset by a successful login
 *   address           50 free    trying many users from one place
 *   user              50 free    guessing one password from many places
 *
 * One user at one address adds at most its 5 to the last two counters, since it is throttled by then. So
 * guessing one user's password never delays other users there, nor that user elsewhere.
 *
 * A user who has logged in from an address before is exempt from those two: strangers cannot lock the user
 * out, and one client with a wrong password does not lock out others on its machine. Instead, that user and
 * address get 50 free failures that no login resets, so that behind a shared proxy a user's frequent logins
 * give an attacker no extra guesses.
 *
 * Repeating a known wrong password is not a new guess, and delays only its own repetitions (also 5 free). So
 * a program with an outdated password does not lock out those with the new one.
 *
 * An attempt counts as a failure when it starts, so concurrent attempts all count. Success undoes that and
 * leaves no wait.
 */
import { isIPv6 } from "node:net";
import { type Backoff, delayAfter } from "../../core/algorithms/backoff.ts";
import { LruMap } from "../../core/algorithms/bounded-maps.ts";

interface Count {
  readonly failures: number;
  /** No attempt before this time. */
  readonly until: number;
  readonly lastAt: number;
}

/** A counter's key, and its number of free failures. */
interface Place {
  readonly counts: LruMap<string, Count>;
  readonly key: string;
  readonly free: number;
  /** For a user everywhere, or of an address for all users. */
  readonly alone?: true;
}

const FREE_PAIR = 5;
const FREE_ALONE = 50;
const BACKOFF: Backoff = { base: 1_000, cap: 60_000 };
/** Failures are forgotten after this long without another. */
const FORGET_MS = 15 * 60_000;
const REMEMBERED = 10_000;
/** No user's name is longer. */
const NAME_LENGTH = 64;

/** One attempt under way. */
export interface Attempt {
  succeeded(): void;
  failed(): void;
  /** Cancels an attempt that was not made after all. */
  withdraw(): void;
}

export class Attempts {
  readonly #counts = new LruMap<string, Count>(REMEMBERED);
  /** Counters per known wrong password. Kept separately, so that guesses cannot evict the other counters. */
  readonly #repeated = new LruMap<string, Count>(REMEMBERED);
  /** Pairs of user and address that have logged in. */
  readonly #known = new LruMap<string, true>(REMEMBERED);
  readonly #now: () => number;

  constructor(now: () => number) {
    this.#now = now;
  }

  /**
   * Starts an attempt, or returns the milliseconds to wait. `password` is a fingerprint of the password:
   * equal for equal ones, and useless to a reader.
   */
  begin(name: string, address: string, password: string): Attempt | number {
    const now = this.#now();
    const network = networkOf(address);
    const user = name.slice(0, NAME_LENGTH);
    const pair = `${network} ${user}`;
    const repetition: Place = { counts: this.#repeated, key: `${pair} ${password}`, free: FREE_PAIR };
    const places = failuresAt(repetition, now) > 0 ? [repetition] : this.#places(network, user, pair);
    const wait = Math.max(...places.map(({ counts, key }) => (counts.get(key)?.until ?? 0) - now));
    if (wait > 0) return wait;
    const counted = failuresAt(places[0]!, now) < FREE_PAIR ? places : places.filter(({ alone }) => !alone);
    const forgive = counted.map((place) => fail(place, now));
    const withdraw = (): void => forgive.forEach((each) => each());
    return {
      withdraw,
      failed: () => {
        if (places[0] !== repetition) fail(repetition, now);
      },
      succeeded: () => {
        withdraw();
        this.#counts.delete(`p ${pair}`);
        this.#known.set(pair, true);
      },
    };
  }

  #places(network: string, user: string, pair: string): readonly Place[] {
    const place = (key: string, free: number): Place => ({ counts: this.#counts, key, free });
    const own = place(`p ${pair}`, FREE_PAIR);
    return this.#known.get(pair) === undefined
      ? [
          own,
          { ...place(`a ${network}`, FREE_ALONE), alone: true },
          { ...place(`u ${user}`, FREE_ALONE), alone: true },
        ]
      : [own, place(`k ${pair}`, FREE_ALONE)];
  }
}

function failuresAt({ counts, key }: Place, now: number): number {
  const count = counts.get(key);
  return count === undefined || now - count.lastAt > FORGET_MS ? 0 : count.failures;
}

/** Counts a failure. Returns a function that undoes it and its consequences. */
function fail(place: Place, now: number): () => void {
  const { counts, key, free } = place;
  const before = counts.get(key);
  const failures = failuresAt(place, now) + 1;
  const wait = failures < free ? 0 : delayAfter(failures - free + 1, BACKOFF);
  const after: Count = { failures, until: now + wait, lastAt: now };
  counts.set(key, after);
  return () => {
    const present = counts.get(key);
    if (present === undefined) return;
    if (present === after && before !== undefined) counts.set(key, before);
    else if (present === after) counts.delete(key);
    else {
      // Other attempts have started meanwhile; keep their counts.
      const left = present.failures - 1;
      counts.set(key, { ...present, failures: left, until: left < free ? 0 : present.until });
    }
  };
}

/** Groups IPv6 addresses by /64, since the owner of one address has the whole prefix. */
function networkOf(address: string): string {
  const plain = address.replace(/^::ffff:(?=\d+\.)/i, "");
  if (!isIPv6(plain)) return plain;
  const [head = "", tail = ""] = plain.split("%")[0]!.split("::");
  const left = head === "" ? [] : head.split(":");
  const right = tail === "" ? [] : tail.split(":");
  const zeros = plain.includes("::") ? Array.from({ length: 8 - left.length - right.length }, () => "0") : [];
  return [...left, ...zeros, ...right].slice(0, 4).join(":");
}

/** A copy's digests after its recent calls. A digest covers all earlier calls. */
import { NO_REPORT, type Report } from "../../../api/objects/entry.ts";

/** A snapshot ends what is remembered of the calls before it. This bound applies while none is written. */
const MAX_CALLS = 200_000;

/** The last 32 bits of a state's digest. Runs for every call, and `parseInt` is slow. */
function shortDigest(hex: string): number {
  let value = 0;
  for (let at = 8; at < 16; at++) {
    const code = hex.charCodeAt(at);
    value = (value << 4) | (code < 97 ? code - 48 : code - 87);
  }
  return value >>> 0;
}

export class Digests {
  /** Called before digests are forgotten, with the number of the oldest. */
  onForget: ((first: number) => void) | undefined;
  /** The number of the call with the first digest. */
  #first: number;
  #digests: (number | undefined)[];

  /** Takes the number of calls in the snapshot from which the copy begins, and their last digest. */
  constructor(calls: number, digest: number | undefined) {
    this.#first = calls;
    this.#digests = [digest];
  }

  after(call: number): number | undefined {
    return this.#digests[call - this.#first];
  }

  reportOf(call: number): Report {
    const digest = this.after(call);
    return digest === undefined ? NO_REPORT : { first: call, digests: [digest] };
  }

  add(digest: string): void {
    if (this.#digests.push(shortDigest(digest)) > MAX_CALLS) this.forgetBefore(this.#first + MAX_CALLS / 2);
  }

  /** Forgets the calls after this one, which were taken back. */
  rewind(call: number): void {
    this.#first = Math.min(this.#first, call + 1);
    this.#digests.length = call + 1 - this.#first;
  }

  forgetBefore(call: number): void {
    if (call <= this.#first) return;
    this.onForget?.(this.#first);
    this.#digests = this.#digests.slice(call - this.#first);
    this.#first = call;
  }

  firstDifference({ first, digests }: Report): number | null {
    const at = digests.findIndex((digest, index) => (this.after(first + index) ?? digest) !== digest);
    return at < 0 ? null : first + at;
  }
}

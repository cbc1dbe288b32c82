/**
 * Finds the writes that go past a proxy, by comparing after each call. In production it has only the typed arrays of a
 * served state, and compares them as often as a fixed cost for each call allows. In development, tests and simulations
 * it is *thorough*: it also has the other mirrors, and the originals of a replicated state, and compares all each time.
 */
import { isSame } from "../../../core/algorithms/field-watch.ts";
import { hasSignOfDevelopment } from "../../../client/development.ts";
import { KvorumError } from "../../../core/errors.ts";
import { scopes } from "../calls/scope.ts";
import { refusal } from "../errors.ts";
import { isWritten, type Mirrors, resetMirror } from "../parts/mirrors.ts";
import { type Members, type Part, partOf, putMember, replaceElements } from "../parts/part.ts";
import { pathTo } from "../patches/walks.ts";
import { bytesIn } from "../values/binary.ts";
import type { Path } from "../values/storable.ts";
import type { Copies } from "./relinking.ts";
import { contentsOf } from "./transient.ts";

export const wantsAudits = (): boolean => scopes().witness?.() !== undefined || hasSignOfDevelopment();

const THROUGH_ORIGINAL =
  "through the object of which the state has stored a copy. Reach it through this, or store a copy if that object is meant to change";
const THROUGH_MIRROR =
  "past its own methods, or through a reference from outside the call. Reach it through this in each call, and call its methods directly";

/** What each call compares on average in production, where an array counts as `BYTES_PER_ARRAY` more than its length. */
const BYTES_PER_CALL = 64 * 1024;
const BYTES_PER_ARRAY = 2 * 1024;

type Reached = { has(part: Part): boolean };

interface Original {
  part: Part;
  contents: ArrayLike<unknown>;
}

export class Audit {
  readonly isThorough: boolean;
  /** The methods that it has refused. Copies run a replicated one again, unaudited. */
  readonly refusedMethods = new Set<string | undefined>();
  /**
   * The mirrors of methods that were aborted, with whether their code has ended too. Their writes are meant to be
   * lost.
   */
  readonly #aborted = new Map<Reached, boolean>();
  readonly #isReplicated: boolean;
  readonly #mirrors = new Set<Part>();
  readonly #originals = new Map<object, Original>();
  /** How many of both were left when those that have left the state were last forgotten. */
  #kept = 0;
  #found: { readonly part: Part; readonly step: Path; readonly how: string } | null = null;

  /** What comparing all costs, and what calls have saved up for that. */
  #cost = 0;
  #credit = 0;

  constructor(isReplicated: boolean, isThorough: boolean) {
    this.isThorough = isThorough;
    this.#isReplicated = isReplicated;
  }

  /** For a new part, which is still empty. */
  addMirror(part: Part): void {
    if (part.raw === part.proxy) part.raw = part.copy().raw;
    this.#mirrors.add(part);
    if (part.kind === "bytes") this.#cost += costOf(part.raw as Uint8Array);
  }

  addOriginals(copies: Copies | undefined): void {
    copies?.forEach((part, original) => {
      if (part !== undefined && partOf(original) === undefined)
        this.#originals.set(original, { part, contents: contentsOf(original) });
    });
  }

  /** Returns what to call when the method's code has ended. */
  onAborted(mirrors: Reached): () => void {
    this.#aborted.set(mirrors, false);
    return () => void this.#aborted.set(mirrors, true);
  }

  /** Called when the state has changed. `gained` includes its new parts. */
  onChanged(gained: readonly Part[], nextId: number): void {
    if (this.#isReplicated) this.#followReruns(gained);
    this.#forgetRemoved(nextId);
  }

  /**
   * A replicated call is taken back and run again, but a transient field keeps the originals of its earlier runs.
   * They stand for the parts that get the same ids.
   */
  #followReruns(gained: readonly Part[]): void {
    if (gained.length === 0) return;
    const byId = new Map(gained.map((part) => [part.id, part]));
    for (const [original, entry] of this.#originals) {
      const part = entry.part.references === 0 ? byId.get(entry.part.id) : undefined;
      if (part === undefined) continue;
      entry.part = part;
      entry.contents = contentsOf(original);
    }
  }

  #forgetRemoved(nextId: number): void {
    if (this.#mirrors.size + this.#originals.size <= 2 * this.#kept) return;
    for (const part of this.#mirrors) if (part.references === 0) this.#mirrors.delete(part);
    for (const [original, { part }] of this.#originals)
      if (part.references === 0 && part.id < nextId) this.#originals.delete(original);
    this.#kept = this.#mirrors.size + this.#originals.size;
  }

  /** Takes back what has been written to a proxy that no call is tracking. */
  compareMirror(part: Part): void {
    if ((!this.isThorough && part.kind !== "bytes") || !isWritten(part)) return;
    if (![...this.#aborted.keys()].some((mirrors) => mirrors.has(part)))
      this.#found ??= { part, step: changedStep(contentsOf(part.raw), part.proxy), how: THROUGH_MIRROR };
    resetMirror(part);
  }

  /** `own` are the mirrors of the call that ends, and `others` those of generators, which commit their own writes. */
  compareMirrors(own: Mirrors | null, others: () => readonly Mirrors[]): void {
    if (!this.isThorough && (this.#credit += BYTES_PER_CALL) < this.#cost) return;
    this.#credit = this.#cost = 0;
    const ofOthers = others();
    for (const part of this.#mirrors) {
      if (part.references === 0) continue;
      if (part.kind === "bytes") this.#cost += costOf(part.raw as Uint8Array);
      if (!ofOthers.some(({ reached }) => reached.has(part)) && own?.isSureToFind(part) !== true)
        this.compareMirror(part);
    }
    for (const [mirrors, hasEnded] of this.#aborted) if (hasEnded) this.#aborted.delete(mirrors);
  }

  /** A call may change an original that it stores anew, as one of its `copies`. */
  compareOriginals(copies?: Copies): void {
    for (const [original, entry] of this.#originals) {
      const { part, contents } = entry;
      if (part.references === 0 || copies?.has(original) === true) continue;
      if (isSame(contents, contentsOf(original))) continue;
      this.#found ??= { part, step: changedStep(contents, original), how: THROUGH_ORIGINAL };
      // The call is tried several times, and has to fail each time.
      refill(original, contents);
    }
  }

  /** The refusal for the first write that was found since the last time. */
  takeRefusal(root: Part): KvorumError | undefined {
    if (this.#found === null) return undefined;
    const { part, step, how } = this.#found;
    this.#found = null;
    const path = ["this", ...pathTo(root, part), ...step].map(String).join(".");
    const problem = `A write to ${path} would be lost. It was made in this call or since the last, ${how}.`;
    // Other copies skip a call only if its caller's guard has refused it with this code.
    return refusal(new KvorumError(this.#isReplicated ? "nondeterministic" : "bad-request", problem));
  }
}

const costOf = ({ byteLength }: ArrayBufferView): number => BYTES_PER_ARRAY + byteLength;

function entriesIn(contents: ArrayLike<unknown>): Map<unknown, unknown> {
  const count = contents.length / 2;
  return new Map(Array.from({ length: count }, (_, at) => [contents[at], contents[count + at]]));
}

/** The index or key at which `changed` differs from `before`, if it has one that can be named. */
function changedStep(before: ArrayLike<unknown>, changed: object): Path {
  if (changed instanceof Date || changed instanceof Set || ArrayBuffer.isView(changed)) return [];
  const after = contentsOf(changed);
  if (Array.isArray(changed)) {
    let at = 0;
    while (at < Math.min(before.length, after.length) && Object.is(before[at], after[at])) at++;
    return [at];
  }
  const [old, now] = [entriesIn(before), entriesIn(after)];
  const key = [...now.keys(), ...old.keys()].find(
    (each) => old.has(each) !== now.has(each) || !Object.is(old.get(each), now.get(each)),
  );
  return typeof key === "string" || typeof key === "number" ? [key] : [];
}

/** The inverse of `contentsOf`. */
function refill(original: object, contents: ArrayLike<unknown>): void {
  if (original instanceof Date) original.setTime(contents[0] as number);
  else if (ArrayBuffer.isView(original)) bytesIn(original).set(contents as Uint8Array);
  else if (Array.isArray(original)) replaceElements(original, 0, original.length, contents as unknown[]);
  else if (original instanceof Map || original instanceof Set) {
    original.clear();
    for (const [key, value] of entriesIn(contents))
      if (original instanceof Map) original.set(key, value);
      else original.add(key);
  } else {
    for (const key of Object.keys(original)) Reflect.deleteProperty(original, key);
    for (const [key, value] of entriesIn(contents)) putMember(original as Members, key as string, value);
  }
}

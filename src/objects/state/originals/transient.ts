/**
 * Keeps transient fields in step with the state. The state stores a copy of each new object, so an index or a
 * helper in such a field would be left with the original, and writes through it would be lost.
 *
 * References that can be seen are pointed at the copy. Where one may be hidden, as in a closure, a bounded
 * number of originals is compared around each call, which fails if it has changed one.
 */
import { FieldWatch, isSame } from "../../../core/algorithms/field-watch.ts";
import { KvorumError } from "../../../core/errors.ts";
import { asStored } from "../calls/scope.ts";
import { refusal } from "../errors.ts";
import { type Part, partOf } from "../parts/part.ts";
import { bytesIn } from "../values/binary.ts";
import { type Copies, entriesOf, isObject, isShared, Relinking, wasHeld } from "./relinking.ts";

/** So many of the first and of the latest objects are watched. Each call that uses an opaque field pays for them. */
const WATCHED_AT_EACH_END = 128;

/** An original, or the proxy of a typed array, with the part whose removal ends the watch. */
type Watched = readonly [kept: object, part: Part];
type Contents = readonly [original: object, contents: ArrayLike<unknown>];

export class TransientLinks {
  /** How writing methods have used the fields here, for gateways of 1.4.0. */
  readonly uses: FieldWatch;
  readonly #root: Part;
  readonly #fields: Map<unknown, unknown>;
  /** The fields that were used since the last commit. */
  readonly #used = new Set<unknown>();
  /** The fields of earlier calls that stored nothing. They may have got an object that a later call stores. */
  readonly #unsearched = new Set<unknown>();
  #searchesAll = false;
  /** The fields that may hide references. */
  readonly #opaque = new Set<unknown>();
  /** The typed arrays of the state whose memory a field has been seen to hold. */
  readonly #bytes = new Set<Part>();
  /** What an opaque field may have kept, oldest first. */
  #watched: readonly Watched[] = [];
  #before: readonly Contents[] | null = null;

  /** `initial` has the stored fields as the constructor made them. */
  constructor(root: Part, fields: Map<unknown, unknown>, initial: ReadonlyMap<string, unknown>) {
    this.#root = root;
    this.#fields = fields;
    const copies = counterparts(initial, root);
    this.useAll();
    this.#relink(copies, []);
    if (this.#opaque.size > 0) this.#watch([...copies.keys()].map((original) => [original, root]));
    this.uses = new FieldWatch(fields, (member) => isShared(member) || partOf(member) !== undefined);
  }

  useAll(): void {
    this.#searchesAll = true;
    for (const name of this.#fields.keys()) this.#used.add(name);
  }

  /** Called when a field is read or set. */
  onUse(name: unknown): void {
    const { tracker } = this.#root;
    this.uses.onUse(name);
    if (!tracker.isOpen || this.#used.has(name) || !isObject(this.#fields.get(name))) return;
    this.#used.add(name);
    for (const part of this.#bytes)
      if (part.references > 0) tracker.touch(part.proxy);
      else this.#bytes.delete(part);
    if (!this.#opaque.has(name) || this.#before !== null) return;
    for (const [kept, part] of this.#watched) if (kept === part.proxy) tracker.touch(kept);
    this.#before = this.#contents();
  }

  #contents(): Contents[] {
    return this.#watched
      .filter(([kept, part]) => part.references > 0 && kept !== part.proxy)
      .map(([original]) => [original, contentsOf(original)]);
  }

  /** Throws if the call has changed an original, unless it stores that anew, or is the generator that made it. */
  check(copies?: Copies): void {
    for (const [original, before] of this.#before ?? []) {
      if (
        isSame(before, contentsOf(original)) ||
        copies?.has(original) === true ||
        asStored(original) !== original
      )
        continue;
      const names = [...this.#used].filter((name) => this.#opaque.has(name)).join(" or this.");
      const problem = `The call changed an object of which the state has stored a copy, probably through this.${names}.`;
      throw refusal(new KvorumError("bad-request", `${problem} Reach it through a stored field.`));
    }
  }

  /** Called when a call has ended. Returns what takes the links to its `copies` back. */
  link(mirrors: Iterable<Part>, copies: Copies = new Map()): () => void {
    this.#before = null;
    const bytes = this.#used.size === 0 ? [] : [...mirrors].filter(({ kind }) => kind === "bytes");
    if (copies.size === 0 && bytes.length === 0) {
      for (const name of this.#used) this.#unsearched.add(name);
      this.#used.clear();
    } else if (this.#used.size > 0 && [...copies.keys()].some(wasHeld)) this.useAll();
    const used = [...this.#used];
    const undo = this.#relink(copies, bytes);
    if (!used.some((name) => this.#opaque.has(name))) return undo;
    const watched = this.#watched;
    const known = new Set(bytes.length === 0 ? [] : watched.map(([kept]) => kept));
    const newBytes = bytes.filter(({ proxy }) => !known.has(proxy));
    this.#watch([
      ...newBytes.map((part): Watched => [part.proxy, part]),
      ...[...copies].map(([original, copy]): Watched => [original, copy!]),
    ]);
    return () => {
      undo();
      // A caller's trial must not leave it watching less than the other copies do.
      this.#watched = watched;
    };
  }

  #watch(added: readonly Watched[]): void {
    const all = this.#watched.filter(([, part]) => part.references > 0).concat(added);
    all.splice(WATCHED_AT_EACH_END, Math.max(0, all.length - 2 * WATCHED_AT_EACH_END));
    this.#watched = all;
  }

  #relink(copies: Copies, bytes: readonly Part[]): () => void {
    if (this.#used.size === 0) return () => undefined;
    const relinking = new Relinking(copies, this.#searchesAll);
    for (const name of new Set([...this.#used, ...this.#unsearched]))
      if (!relinking.relink(this.#fields, name)) this.#opaque.add(name);
    this.#searchesAll = false;
    this.#unsearched.clear();
    this.#used.clear();
    for (const part of [...bytes, ...copies.values()])
      if (part?.kind === "bytes" && relinking.buffers.has((part.proxy as ArrayBufferView).buffer))
        this.#bytes.add(part);
    return () => relinking.undo();
  }
}

/** Pairs the constructor's objects with the parts at the same paths. A loaded state may have none there. */
export function counterparts(initial: object, root: Part): Copies {
  const copies = new Map<object, Part | undefined>([[initial, root]]);
  for (const [original, part] of copies)
    for (const [key, value] of entriesOf(original))
      if (isObject(value) && copies.get(value) === undefined)
        copies.set(value, part?.has(key) === true ? partOf(part.get(key)) : undefined);
  copies.delete(initial);
  return copies;
}

/** A shallow copy: elements, or all keys and then all values. */
export function contentsOf(original: object): ArrayLike<unknown> {
  if (ArrayBuffer.isView(original)) return original.byteLength === 0 ? [] : bytesIn(original).slice();
  if (Array.isArray(original)) return original.slice();
  if (original instanceof Date) return [original.getTime()];
  if (original instanceof Map || original instanceof Set) return [...original.keys(), ...original.values()];
  return [...Object.keys(original), ...(Object.values(original) as unknown[])];
}

/** Immutable copies of views. Copies of one state share the trees of its unchanged parts. */
import { dropPromises } from "../../client/user-code.ts";
import { KvorumError } from "../../core/errors.ts";
import { isScalar, type Kind, type Scalar, split } from "../protocol/values.ts";
import { type Part, partOf, type Revision } from "../state/parts/part.ts";
import { revisionOf } from "../state/parts/revisions.ts";
import type { Instances } from "./instances.ts";

export type Tree = Scalar | Branch;

export class Branch {
  readonly kind: Kind;
  readonly slots: readonly Tree[];
  /** Roughly its length as JSON. */
  readonly size: number;
  /** Set by `hashOf`, since most branches never need one. */
  hash: number | null = null;

  constructor(kind: Kind, slots: readonly Tree[], size: number) {
    this.kind = kind;
    this.slots = slots;
    this.size = size;
  }
}

export const isBranch = (tree: Tree | undefined): tree is Branch => typeof tree === "object" && tree !== null;

export const sizeOf = (tree: Tree): number =>
  typeof tree === "string" ? tree.length + 3 : isBranch(tree) ? tree.size : 5;

export function isEqual(a: Tree | undefined, b: Tree | undefined): boolean {
  if (a === b) return true;
  if (!isBranch(a) || !isBranch(b)) return false;
  if (a.size !== b.size || a.kind !== b.kind || a.slots.length !== b.slots.length) return false;
  for (let at = 0; at < a.slots.length; at++) if (!isEqual(a.slots[at], b.slots[at])) return false;
  return true;
}

const mixed = (hash: number, next: number): number => Math.imul((hash ^ (hash >>> 15)) + next, 0x2c1b3c6d);

/** The hashed part of one string, so that one which keeps growing is not read whole for each change. */
const MAX_HASHED_CHARACTERS = 512;

/** Equal trees have equal hashes. Only a hint: `isEqual` decides. */
export function hashOf(tree: Tree): number {
  if (isBranch(tree))
    return (tree.hash ??= tree.slots.reduce<number>(
      (hash, slot) => mixed(hash, hashOf(slot)),
      hashOf(tree.kind),
    ));
  const text = String(tree);
  let hash = mixed(typeof tree === "string" ? 1 : 2, text.length);
  const stride = Math.ceil(text.length / MAX_HASHED_CHARACTERS);
  for (let at = text.length - 1; at >= 0; at -= stride) hash = mixed(hash, text.charCodeAt(at));
  return hash;
}

export const tooLarge = (maxSize: number): KvorumError =>
  new KvorumError("too-large", `The view exceeds limits.viewBytes (${maxSize}).`);

const trees = new WeakMap<object, Branch>();

/** The tree of a value that never changes, as those of `applyDelta`. Parts that values share are copied once. */
export function treeOf(value: unknown): Tree {
  if (isScalar(value)) return value;
  const known = trees.get(value as object);
  if (known !== undefined) return known;
  const [kind, members] = split(value);
  const slots = members.map(treeOf);
  const size = slots.reduce<number>((sum, slot) => sum + sizeOf(slot), 3);
  const tree = new Branch(kind, slots, size);
  if (typeof value === "object") trees.set(value, tree);
  return tree;
}

/** Also ends a view that contains itself. */
const MAX_DEPTH = 200;

/** From so many slots on, remembering a part's members is worth its memory. */
const MIN_WIDE_SLOTS = 32;

interface Copy {
  readonly tree: Tree;
  /** Null for what is no part of the state. */
  readonly revision: Revision | null;
  /** The highest number that its revision and those of its members had. */
  readonly asOf: number;
  /** The sources of a wide part, for each slot. Comparing these is several times faster than looking each member up. */
  readonly sources: { readonly members: unknown[]; readonly revisions: (Revision | null)[] } | null;
}

const isUnchanged = (revision: Revision | null, since: Copy): boolean =>
  revision !== null && revision.number !== 0 && revision.number <= since.asOf;

/** Bounds both how far behind its view a `toJSON` is, and what repeating it costs an object that changes often. */
const MAX_TO_JSON_AGE_MS = 1_000;

export class Copier {
  readonly #maxSize: number;
  readonly #instances: Instances | undefined;
  #copies = new WeakMap<Part, Copy>();
  #hasRunUserCode = false;
  #expiresAt = -Infinity;

  /** Without `instances`, an instance is copied as its fields. */
  constructor(maxSize: number, instances?: Instances) {
    this.#instances = instances;
    this.#maxSize = maxSize;
  }

  /**
   * Before a view runs. A `toJSON` may have read the clock, so its result is not kept for long, nor given to a new
   * reader.
   */
  expire(now: number, hasNewReader: boolean): void {
    if (now < this.#expiresAt && !hasNewReader) return;
    if (this.#hasRunUserCode) this.#copies = new WeakMap();
    this.#hasRunUserCode = false;
    this.#expiresAt = now + MAX_TO_JSON_AGE_MS;
  }

  /** Throws `too-large`, or a `TypeError` for what cannot travel. */
  copy(value: unknown, depth = 0): Tree {
    try {
      return isScalar(value) ? value : this.#copyOf(value, depth).tree;
    } catch (error) {
      dropPromises(value);
      throw error;
    }
  }

  #copyOf(value: unknown, depth: number): Copy {
    const part = partOf(value);
    if (part === undefined) return this.#build(this.#formOf(value, value), depth, null);
    const known = this.#copies.get(part);
    if (known !== undefined && isUnchanged(known.revision, known)) return known;
    // Gives the part a revision, if it has none.
    revisionOf(value);
    // Reads the contents directly, which is faster. But only the proxy of a byte array has its type, and only a
    // proxy leaves out what accessors hide.
    const raw = part.kind === "bytes" || part.accessors !== null ? part.proxy : part.raw;
    const isPlain =
      Array.isArray(raw) || (part.type === "" && Object.getPrototypeOf(raw) === Object.prototype);
    const copy = this.#build(isPlain ? raw : this.#formOf(part.proxy, raw), depth, part.revision, known);
    this.#copies.set(part, copy);
    return copy;
  }

  /** `same` is returned for a value that travels as it is. */
  #formOf(value: unknown, same: unknown): unknown {
    const form = this.#instances === undefined ? value : this.#instances.formOf(value);
    this.#hasRunUserCode ||= form !== value;
    return form === value ? same : form;
  }

  #build(value: unknown, depth: number, revision: Revision | null, old?: Copy): Copy {
    if (depth > MAX_DEPTH) throw new TypeError(`The view contains itself, or has over ${MAX_DEPTH} levels.`);
    if (isScalar(value)) return { tree: value, revision, asOf: revision?.number ?? 0, sources: null };
    // That of a getter cannot be found again.
    if (value instanceof Promise) dropPromises(value);
    const [kind, members] = split(value);
    const slots: Tree[] = [];
    const isWide = revision !== null && members.length >= MIN_WIDE_SLOTS;
    const sources: Copy["sources"] = isWide ? { members: members.slice(), revisions: [] } : null;
    let size = 3;
    let asOf = revision?.number ?? 0;
    for (let at = 0; at < members.length; at++) {
      const member = members[at];
      let held = old?.sources?.members[at] === member ? (old?.sources?.revisions[at] ?? null) : null;
      let slot: Tree;
      if (old !== undefined && isUnchanged(held, old)) slot = (old.tree as Branch).slots[at]!;
      else if (isScalar(member)) slot = member;
      else ({ tree: slot, revision: held } = this.#copyOf(member, depth + 1));
      sources?.revisions.push(held);
      asOf = Math.max(asOf, held?.number ?? 0);
      slots.push(slot);
      if ((size += sizeOf(slot)) > this.#maxSize) throw tooLarge(this.#maxSize);
    }
    return { tree: new Branch(kind, slots, size), revision, asOf, sources };
  }
}

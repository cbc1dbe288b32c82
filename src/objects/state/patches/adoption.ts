/**
 * Turns the objects that a call has put into the state into parts. They are copied, so that a reference which
 * the program has kept, such as a constant that all objects start with, cannot change the state later.
 */
import { InvalidValueError } from "../../../client/errors.ts";
import { slotOf } from "../parts/old-data/old-writes.ts";
import {
  elementsOf,
  HOLE,
  type Members,
  type Part,
  partOf,
  type Tracker,
  undeclaredClassOf,
} from "../parts/part.ts";
import { newPart } from "../proxies/proxies.ts";
import { atOnce, VALUES_PER_STEP, type Work } from "../slices.ts";
import { binaryTypeOf, bytesIn } from "../values/binary.ts";
import {
  checkLength,
  type Kind,
  kindOf,
  type Path,
  scalarText,
  symbolKey,
  unstorable,
} from "../values/storable.ts";
import { repeatsClass } from "../values/value-classes.ts";

const NO_PATH: Path = [];

export class Adoption {
  /** The new parts, in the order of their ids. */
  readonly parts: Part[] = [];
  /** Whether a part of the state was put into another slot, or a new object into two. Cycles need either. */
  movesParts = false;
  sharesObjects = false;
  readonly #tracker: Tracker;
  readonly #firstId: number;
  #copies: Map<object, Part> | undefined;
  /** For each of `parts`: its original, and the part and the slot in which that was found. */
  readonly #origins: (readonly [original: object, holder: Part | null, slot: number])[] = [];
  #filled = 0;

  constructor(tracker: Tracker, firstId: number) {
    this.#tracker = tracker;
    this.#firstId = firstId;
  }

  /** Returns what the state holds in place of the value. Throws `invalid-value` with a path inside it. */
  adopt(value: unknown): unknown {
    return typeof value === "object" ? atOnce(this.inSteps(value)) : this.#slotFor(value, null, 0);
  }

  *inSteps(value: unknown): Work<unknown> {
    const adopted = this.#slotFor(value, null, 0);
    // A loop, so that the size of the stack never decides whether a call succeeds.
    for (; this.#filled < this.parts.length; this.#filled++) {
      const part = this.parts[this.#filled]!;
      let slots: unknown[];
      try {
        slots = slotsOf(this.#origins[this.#filled]![0], part.kind, this.#tracker.maxBytes);
      } catch (error) {
        throw located(
          error,
          this.#pathOf(...(this.#origins[this.#filled]!.slice(1) as [Part | null, number])),
        );
      }
      for (let at = 0; at < slots.length; at += VALUES_PER_STEP) {
        const some = slots.slice(at, at + VALUES_PER_STEP);
        part.fill(some.map((slot, index) => this.#slotFor(slot, part, at + index)));
        yield 2 * some.length;
      }
    }
    return adopted;
  }

  /** The new parts by their originals. */
  get copies(): ReadonlyMap<object, Part> | undefined {
    return this.#copies;
  }

  #slotFor(value: unknown, holder: Part | null, slot: number): unknown {
    try {
      if (typeof value === "object" && value !== null)
        return this.#partFor(slotOf(value), holder, slot).proxy;
      if (typeof value === "function" || (typeof value === "symbol" && value !== HOLE)) scalarText(value);
      return value;
    } catch (error) {
      throw located(error, this.#pathOf(holder, slot));
    }
  }

  #partFor(value: object, holder: Part | null, slot: number): Part {
    const known = partOf(value);
    if (known?.tracker === this.#tracker && known.references > 0) {
      if (known.id === 0) throw cycle(NO_PATH);
      this.movesParts = true;
      return known;
    }
    let part = this.#copies?.get(value);
    if (part !== undefined) {
      this.sharesObjects = true;
      return part;
    }
    const { classes } = this.#tracker;
    const kind = kindOf(value, NO_PATH, classes);
    const type =
      (kind === "bytes" ? binaryTypeOf(value) : classes.nameOf(value)) ?? undeclaredClassOf(value) ?? "";
    const contents =
      kind === "date"
        ? (value as Date).getTime()
        : kind === "bytes"
          ? bytesIn(value as ArrayBufferView).slice()
          : 0;
    part = newPart(this.#tracker, this.#firstId + this.parts.length, kind, type, contents);
    (this.#copies ??= new Map()).set(value, part);
    this.parts.push(part);
    this.#origins.push([value, holder, slot]);
    return part;
  }

  #pathOf(innermost: Part | null, innermostSlot: number): Path {
    const path: PropertyKey[] = [];
    for (let holder = innermost, slot = innermostSlot; holder !== null;) {
      const [original, outer, outerSlot] = this.#origins[holder.id - this.#firstId]!;
      path.push(stepTo(holder.kind, slotsOf(original, holder.kind, Infinity), slot));
      [holder, slot] = [outer, outerSlot];
    }
    return path.reverse();
  }
}

export const cycle = (path: Path): InvalidValueError =>
  unstorable(
    "This refers to an object that contains it, and a cycle cannot be stored. Store a key instead.",
    path,
  );

/** Puts `prefix` before the path of a refusal. */
export function located(error: unknown, prefix: Path): unknown {
  if (!(error instanceof InvalidValueError)) return error;
  const { message, path } = error.issues[0]!;
  return unstorable(message, [...prefix, ...path]);
}

/** Names a slot in a path: by its index, or by its key. */
export function stepTo(kind: Kind, slots: readonly unknown[], slot: number): PropertyKey {
  if (kind === "array") return slot;
  if (kind === "set") return "(a member)";
  const key = slots[slot - (slot % 2)];
  if (slot % 2 === 0) return "(a key)";
  return typeof key === "object" && key !== null ? "(a value)" : String(key);
}

/** As `Part.slots`, for an object of the program. Throws if it has anything that would be left out. */
export function slotsOf(value: object, kind: Kind, maxBytes: number): unknown[] {
  if (kind === "bytes") return [];
  if (kind === "object" || kind === "dictionary") return membersOf(value as Members);
  if (kind === "array") checkLength((value as unknown[]).length, maxBytes);
  // Indexes come first, so the last key tells whether there are others.
  const last = Object.keys(value).at(-1);
  if (last !== undefined && (kind !== "array" || String(Number(last) >>> 0) !== last))
    throw unstorable(`A property of ${kind === "array" ? "an" : "a"} ${kind} cannot be stored.`, [last]);
  if (kind === "array") return elementsOf(value as unknown[], 0, (value as unknown[]).length);
  if (kind !== "map") return kind === "set" ? [...(value as Set<unknown>)] : [];
  const slots: unknown[] = [];
  for (const [key, member] of value as Map<unknown, unknown>) slots.push(key, member);
  return slots;
}

/** Getters that Kvorum has put in the place of data, to notice reads. */
export const dataGetters = new WeakSet<object>();

function membersOf(object: Members): unknown[] {
  const slots: unknown[] = [];
  for (const key of Reflect.ownKeys(object)) {
    if (typeof key === "symbol") throw symbolKey(key);
    const descriptor: { get?: object; value?: unknown; enumerable?: boolean } =
      Object.getOwnPropertyDescriptor(object, key)!;
    if (descriptor.get !== undefined && dataGetters.has(descriptor.get)) descriptor.value = object[key];
    if (!("value" in descriptor))
      throw unstorable("A getter can be part of the class, but not of its data.", [key]);
    if (descriptor.enumerable !== true)
      throw unstorable("A member that is not enumerable cannot be stored.", [key]);
    if (!repeatsClass(object, key, descriptor.value)) slots.push(key, descriptor.value);
  }
  return slots;
}

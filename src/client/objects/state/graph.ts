/** The parts of one state, with the log of the running call. SPEC.md has the invariants. */
import { KvorumError } from "../../../core/errors.ts";
import { Adoption, cycle, located, stepTo } from "./adoption.ts";
import { Change, perform, retract, undo } from "./changes.ts";
import { newRoot } from "./faces.ts";
import { digestOf, partBytes, patchText, slotBytes } from "./format.ts";
import { type Part, partOf, reachable, type Tracker } from "./part.ts";
import { currentScope, type Scope } from "./scope.ts";
import { type Path, stateTooLarge, utf8Length } from "./storable.ts";
import { findCycle, pathTo } from "./walks.ts";

export interface Committed {
  readonly patch: string | null;
  readonly undo: () => void;
}

const UNCHANGED: Committed = { patch: null, undo: () => undefined };

/** From this length of a call's log on, a slot that is written again reuses its entry. */
const COALESCE_FROM = 32;

/** The references that a commit has counted, so that they can be taken back. */
interface Counts {
  readonly gained: Part[];
  readonly lost: Part[];
}

export class Graph implements Tracker {
  readonly root: Part;
  readonly maxBytes: number;
  nextId = 1;
  digest = "0000000000000000";
  /** An upper bound of the snapshot's bytes. */
  size: number;
  #scope: Scope | null = null;
  #changes: Change[] = [];
  /** The byte arrays that the running call has read. */
  #touched: Set<Part> | null = null;
  /** By part and key, the last writes that no removal or insertion has followed. */
  #writes: Map<Part, Map<unknown, Change>> | null = null;

  constructor(prototype: object, maxBytes: number, headerBytes: number) {
    this.root = newRoot(this, prototype);
    this.maxBytes = maxBytes;
    this.size = headerBytes + partBytes(this.root);
  }

  get isOpen(): boolean {
    return this.#scope !== null;
  }

  /** Lets the code of this scope write, until `commit` or `rollBack`. */
  begin(scope: Scope): void {
    this.#scope = scope;
  }

  checkWritable(part: Part): void {
    const scope = currentScope();
    if (scope === this.#scope && part.references > 0) return;
    const problem =
      scope === this.#scope
        ? "This value has been removed from the object's state by an earlier call. Change a copy of it."
        : scope?.ended === true
          ? "The state of an object was changed after the call had ended. Await what the method starts."
          : "The state of an object is read-only outside its own methods. Call a method, or change a copy.";
    throw new KvorumError("bad-request", problem);
  }

  record(change: Change): void {
    perform(change);
    if (this.#changes.length < COALESCE_FROM || !this.#coalesce(change)) this.#changes.push(change);
  }

  /** Keeps a loop that counts in a field from making a patch as long as the loop. */
  #coalesce(change: Change): boolean {
    const { type, part, added } = change;
    this.#writes ??= new Map();
    if (
      type !== "put" &&
      type !== "time" &&
      (type !== "splice" || change.count !== 1 || added.length !== 1)
    ) {
      this.#writes.delete(part);
      return false;
    }
    let writes = this.#writes.get(part);
    if (writes === undefined) this.#writes.set(part, (writes = new Map()));
    const key = type === "put" ? added[0] : change.at;
    const earlier = writes.get(key);
    if (earlier === undefined) writes.set(key, change);
    else earlier.added = added;
    return earlier !== undefined;
  }

  touch(value: unknown): void {
    const part = partOf(value);
    if (this.#scope === null || part?.kind !== "bytes" || part.tracker !== this) return;
    if (part.references === 0 || this.#touched?.has(part) === true) return;
    // An aborted method that goes on must not make its writes part of the next call.
    if (currentScope()?.ended === true) return;
    (this.#touched ??= new Set()).add(part);
    // Discards what was written to the face outside a call.
    refresh(part);
  }

  rollBack(): void {
    undo(this.#changes);
    this.#touched?.forEach(refresh);
    this.#close();
  }

  /** Throws if the changes cannot be stored. The caller must then roll back. */
  commit(): Committed {
    this.#touched?.forEach((part) => this.#recordBytes(part));
    const committed = this.#changes.length === 0 ? UNCHANGED : this.#commitChanges();
    this.#close();
    return committed;
  }

  /** Counts the references and the size of a state that was read from a snapshot and patches. */
  recount(): void {
    const counts: Counts = { gained: [], lost: [] };
    reachable(this.root, (part, slots) => {
      if (part !== this.root) this.size += partBytes(part);
      this.#gain(slots, counts);
    });
  }

  #close(): void {
    this.#scope = null;
    if (this.#changes.length > 0) this.#changes = [];
    this.#touched = null;
    this.#writes = null;
  }

  #recordBytes(part: Part): void {
    const [raw, face] = [part.raw as Uint8Array, part.face as Uint8Array];
    let [start, end] = [0, raw.length];
    while (start < end && raw[start] === face[start]) start++;
    while (start < end && raw[end - 1] === face[end - 1]) end--;
    if (start < end) this.record(new Change("bytes", part, [face.slice(start, end)], start));
  }

  #commitChanges(): Committed {
    const adoption = new Adoption(this, this.nextId);
    const changes = this.#adopt(adoption);
    this.#refuseCycles(adoption);
    const patch = patchText(this.digest, adoption.parts, changes);
    const { size, nextId, digest, maxBytes } = this;
    const counts = this.#count(adoption.parts);
    const uncount = (): void => {
      for (const part of counts.gained) part.references--;
      for (const part of counts.lost) part.references++;
      this.size = size;
    };
    // A state above a limit that was lowered may still shrink.
    const excess =
      this.size > Math.max(maxBytes, size)
        ? `The state would take ${this.size} bytes`
        : 3 * patch.length > maxBytes && utf8Length(patch) > Math.max(maxBytes, size)
          ? `The changes of this call take ${utf8Length(patch)} bytes`
          : null;
    if (excess !== null) {
      uncount();
      throw stateTooLarge(excess, maxBytes);
    }
    this.nextId += adoption.parts.length;
    const after = (this.digest = digestOf(patch));
    return {
      patch,
      undo: () => {
        if (this.digest !== after || this.isOpen) throw new Error("Only the last call can be taken back.");
        undo(changes);
        uncount();
        this.nextId = nextId;
        this.digest = digest;
      },
    };
  }

  /** Replaces the new objects in the state by parts, and returns the log in terms of those. */
  #adopt(adoption: Adoption): readonly Change[] {
    if (this.#changes.every(hasOnlyScalars)) return this.#changes;
    const adopted = this.#changes.map((change) => {
      const { type, part, at, count, added } = change;
      if (type === "time" || type === "bytes") return new Change(type, part, added, at);
      let slot = -1;
      try {
        const slots = added.map((value) => (slot++, adoption.adopt(value)));
        return new Change(type, part, slots, type === "remove" ? adoption.adopt(at) : at, count);
      } catch (error) {
        const step = type === "splice" ? (at as number) + slot : stepTo(part.kind, added, Math.max(0, slot));
        throw located(error, this.#pathOf(part, step));
      }
    });
    if (adoption.parts.length === 0) return this.#changes;
    // The order of keys needs no repair in between: those that are out of place are removed again.
    retract(this.#changes);
    for (const change of adopted) perform(change);
    return (this.#changes = adopted);
  }

  #refuseCycles({ movesParts, sharesObjects }: Adoption): void {
    if (!movesParts && !sharesObjects) return;
    // Nothing holds the root, so its slots lie on no cycle. Only new objects can form one below them.
    const suspects = this.#changes.filter(({ part }) => sharesObjects || part !== this.root);
    const found = findCycle(suspects.flatMap(({ added }) => added));
    if (found !== null) throw cycle(this.#pathOf(...found));
  }

  #pathOf(part: Part, step: PropertyKey): Path {
    return ["this", ...pathTo(this.root, part), step];
  }

  /** Updates the size and the references. Gains come first, so that a part that was moved never reaches 0. */
  #count(parts: readonly Part[]): Counts {
    const counts: Counts = { gained: [], lost: [] };
    const losses: (readonly unknown[])[] = [];
    for (const part of parts) {
      this.size += partBytes(part);
      this.#gain(part.slots(), counts);
    }
    for (const { type, added, dropped } of this.#changes) {
      if (type === "time" || type === "bytes") continue;
      if (type === "put" && dropped.length === 2 && isScalar(added[1]) && isScalar(dropped[1])) {
        // The key stays, and neither value is a part.
        this.size += slotBytes(added[1]) - slotBytes(dropped[1]);
        continue;
      }
      this.#gain(added, counts);
      losses.push(dropped);
    }
    for (const slots of losses)
      for (const slot of slots) {
        this.size -= slotBytes(slot);
        const part = partOf(slot);
        if (part === undefined) continue;
        counts.lost.push(part);
        if (--part.references > 0) continue;
        this.size -= partBytes(part);
        losses.push(part.slots());
      }
    return counts;
  }

  #gain(slots: readonly unknown[], { gained }: Counts): void {
    for (const slot of slots) {
      this.size += slotBytes(slot);
      const part = partOf(slot);
      if (part === undefined) continue;
      part.references++;
      gained.push(part);
    }
  }
}

const isScalar = (value: unknown): boolean =>
  value === null || (typeof value !== "object" && typeof value !== "function" && typeof value !== "symbol");

const hasOnlyScalars = ({ at, added }: Change): boolean => isScalar(at) && added.every(isScalar);

function refresh({ raw, face }: Part): void {
  (face as Uint8Array).set(raw as Uint8Array);
}

/**
 * Computes the `Delta` between two trees. The first pass aligns their slots and collects the old branches
 * that have lost their place. The second writes the delta, and refers to those wherever they appear again.
 */
import { pushAt } from "../../core/algorithms/maps.ts";
import { appendedText } from "../state/values/storable.ts";
import type { Delta, Piece } from "../protocol/delta.ts";
import { type Wire, wireOf } from "../protocol/values.ts";
import { align, type Step } from "./align.ts";
import { type Branch, hashOf, isBranch, isEqual, type Tree } from "./tree.ts";

/** A string that keeps fewer characters is sent whole. */
const MIN_KEPT_CHARACTERS = 24;

/** Where a branch lies in the old tree. */
interface Place {
  readonly branch: Branch;
  readonly slot: number;
  readonly parent: Place | null;
}

/** Returns undefined if the trees are equal. Without `old`, the delta is the whole of `next`. */
export function diff(old: Tree | undefined, next: Tree): Delta | undefined {
  return isEqual(old, next) ? undefined : new Comparison().plan(old, next, 0, null)();
}

class Comparison {
  /** By size first, so that hashes are computed only where a move is possible. */
  readonly #displaced = new Map<number, Place[]>();
  readonly #byHash = new Map<number, Place>();

  /** The first pass. It returns the second. */
  plan(old: Tree | undefined, next: Tree, slot: number, parent: Place | null): () => Delta {
    if (!isBranch(old) || !isBranch(next) || old.kind !== next.kind) {
      this.#displaceAll(old, slot, parent);
      if (typeof old === "string" && typeof next === "string") return () => textDelta(old, next);
      return () => (isBranch(next) ? ["=", this.#wire(next)] : next);
    }
    const place = this.#displace(old, slot, parent);
    const { steps, dropped } = align(old, next);
    for (const at of dropped) this.#displaceAll(old.slots[at], at, place);
    const pieces = steps.map((step) => this.#planPiece(step, place, next));
    const isInPlace =
      old.slots.length === next.slots.length &&
      steps.every((step) => step.type !== "add" && step.from === step.to);
    return () => {
      const moved = this.#reference(next, place);
      if (moved !== null) return ["=", moved];
      const written = pieces.map((piece) => piece());
      if (!isInPlace) return ["~", ...written];
      const edits = {};
      for (const piece of written) if (!Array.isArray(piece)) Object.assign(edits, piece);
      return edits;
    };
  }

  #planPiece(step: Step, place: Place, next: Branch): () => Piece {
    if (step.type === "keep") return () => [step.from, step.count];
    if (step.type === "add") return () => [this.#wire(next.slots[step.to]!)];
    const delta = this.plan(place.branch.slots[step.from], next.slots[step.to]!, step.from, place);
    return () => ({ [step.from]: delta() });
  }

  #displace(branch: Branch, slot: number, parent: Place | null): Place {
    const place = { branch, slot, parent };
    pushAt(this.#displaced, branch.size, place);
    return place;
  }

  #displaceAll(tree: Tree | undefined, slot: number, parent: Place | null): void {
    if (!isBranch(tree)) return;
    const place = this.#displace(tree, slot, parent);
    tree.slots.forEach((child, at) => this.#displaceAll(child, at, place));
  }

  /** Names a displaced branch that equals this one. `unequal` is known not to. */
  #reference(branch: Branch, unequal?: Place): Wire {
    const unhashed = this.#displaced.get(branch.size);
    if (unhashed === undefined || (unhashed.length === 1 && unhashed[0] === unequal)) return null;
    for (const place of unhashed.splice(0)) this.#byHash.set(hashOf(place.branch), place);
    let place = this.#byHash.get(hashOf(branch));
    if (place === undefined || !isEqual(place.branch, branch)) return null;
    const path: number[] = [];
    for (; place.parent !== null; place = place.parent) path.unshift(place.slot);
    return { $: ["old", ...path] };
  }

  #wire(tree: Tree): Wire {
    if (!isBranch(tree)) return tree;
    return (
      this.#reference(tree) ??
      wireOf(
        tree.kind,
        tree.slots.map((slot) => this.#wire(slot)),
      )
    );
  }
}

function textDelta(old: string, next: string): Delta {
  const shorter = Math.min(old.length, next.length);
  let [start, end] = [appendedText(old, next) === null ? 0 : old.length, 0];
  while (start < shorter && old.charCodeAt(start) === next.charCodeAt(start)) start++;
  while (
    start + end < shorter &&
    old.charCodeAt(old.length - 1 - end) === next.charCodeAt(next.length - 1 - end)
  )
    end++;
  return start + end < MIN_KEPT_CHARACTERS ? next : ["+", start, end, next.slice(start, next.length - end)];
}

/** The deltas of one turn as JSON, so that pages which go from the same view to the same view share one. */
export class Deltas {
  readonly #texts = new Map<Tree, Map<Tree | undefined, string | undefined>>();

  /** Returns undefined if the trees are equal. */
  between(old: Tree | undefined, next: Tree): string | undefined {
    if (old === next) return undefined;
    let texts = this.#texts.get(next);
    if (texts === undefined) this.#texts.set(next, (texts = new Map()));
    if (!texts.has(old)) texts.set(old, JSON.stringify(diff(old, next)));
    return texts.get(old);
  }
}

/** The difference between two views, and how a page applies it. Numbers count the slots of `split`. */
import { fromWire, join, type Kind, type Scalar, split, type Wire } from "./values.ts";

export type Delta =
  | Scalar
  /** A new value, which may refer to parts of the old view by their paths. */
  | readonly ["=", Wire]
  /** A string keeps so many characters at its start and at its end, and gets this text between them. */
  | readonly ["+", number, number, string]
  /** The kind stays, and the slots are these pieces. */
  | readonly ["~", ...Piece[]]
  /** These slots change, and the others stay. */
  | Edits;

export interface Edits {
  readonly [slot: number]: Delta;
}

/** A run of old slots, a new slot, or one old slot with its change. */
export type Piece = readonly [start: number, count: number] | readonly [Wire] | Edits;

/** Returns the next view. `view` is left as it is, and its unchanged parts are reused wherever they now lie. */
export function applyDelta(view: unknown, delta: Delta, splitOld = split): unknown {
  const known = new Map<unknown, [Kind, readonly unknown[]]>();
  const partsOf = (value: unknown): [Kind, readonly unknown[]] =>
    known.get(value) ?? known.set(value, splitOld(value)).get(value)!;
  const read = (wire: Wire): unknown =>
    fromWire(wire, (path) => path.reduce((value, slot) => partsOf(value)[1][slot], view));

  const apply = (old: unknown, change: Delta): unknown => {
    if (typeof change !== "object" || change === null) return change;
    const [operator, ...operands] = Array.isArray(change) ? (change as unknown[]) : [];
    if (operator === "=") return read(operands[0] as Wire);
    if (operator === "+") {
      const [start, end, between] = operands as [number, number, string];
      const text = old as string;
      return text.slice(0, start) + between + text.slice(text.length - end);
    }
    const [kind, before] = partsOf(old);
    const slots = operator === "~" ? [] : before.slice();
    for (const piece of operator === "~" ? operands : [change]) {
      if (!Array.isArray(piece))
        for (const [slot, edit] of Object.entries(piece as Record<string, Delta>))
          slots[operator === "~" ? slots.length : Number(slot)] = apply(before[Number(slot)], edit);
      else if (piece.length === 1) slots.push(read(piece[0] as Wire));
      else for (let at = 0; at < piece[1]; at++) slots.push(before[piece[0] + at]);
    }
    return join(kind, slots);
  };
  return apply(view, delta);
}

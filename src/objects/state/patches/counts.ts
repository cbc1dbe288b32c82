/** Counts the references to parts, and the bytes that a state gains or loses by them. */
import { type Change, type Part, partOf } from "../parts/part.ts";
import { withdrawRevision } from "../parts/revisions.ts";
import { appendedBy, partBytes, slotBytes } from "./format.ts";

export const isScalar = (value: unknown): boolean =>
  value === null || (typeof value !== "object" && typeof value !== "function" && typeof value !== "symbol");

export class ReferenceCounts {
  bytes = 0;
  readonly gained: Part[] = [];
  readonly lost: Part[] = [];

  /** Counts new parts and performed changes. Gains come first, so that a part that was moved never reaches 0. */
  constructor(parts: readonly Part[], changes: readonly Change[]) {
    const losses: (readonly unknown[])[] = [];
    for (const part of parts) {
      this.bytes += partBytes(part);
      this.#gain(part.slots());
    }
    for (const change of changes) {
      const { type, added, dropped } = change;
      if (type === "time" || type === "bytes") continue;
      const appended = appendedBy(change);
      if (appended !== null) {
        // The second half of a surrogate pair may complete the last old character.
        const last = /^[\udc00-\udfff]/.test(appended) ? (dropped.at(-1) as string).slice(-1) : "";
        this.bytes += slotBytes(last + appended) - slotBytes(last);
        continue;
      }
      if (type === "put" && dropped.length === 2 && isScalar(added[1]) && isScalar(dropped[1])) {
        // The key stays, and neither value is a part.
        this.bytes += slotBytes(added[1]) - slotBytes(dropped[1]);
        continue;
      }
      this.#gain(added);
      losses.push(dropped);
    }
    for (const slots of losses)
      for (const slot of slots) {
        this.bytes -= slotBytes(slot);
        const part = partOf(slot);
        if (part === undefined) continue;
        this.lost.push(part);
        if (--part.references > 0) continue;
        // Or the members that stay would list it among their holders for ever.
        withdrawRevision(part);
        this.bytes -= partBytes(part);
        losses.push(part.slots());
      }
  }

  undo(): void {
    for (const part of this.gained) part.references--;
    for (const part of this.lost) part.references++;
  }

  #gain(slots: readonly unknown[]): void {
    for (const slot of slots) {
      this.bytes += slotBytes(slot);
      const part = partOf(slot);
      if (part === undefined) continue;
      part.references++;
      this.gained.push(part);
    }
  }
}

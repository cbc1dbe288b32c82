/**
 * An application may change the view that it is shown, as by sorting it in place. Differences apply by position, so
 * each part that is handed out has an original, and the next view is made from those.
 */
import { sameBytes } from "../../core/bytes.ts";
import { join, split } from "../protocol/values.ts";

/** Shallow copies, which the application never gets. */
const ORIGINALS = new WeakMap<object, object>();

const PROTOTYPES = new Set<unknown>([Object, Array, Map, Set, Date].map(({ prototype }) => prototype));

/** A prediction may also put into a view what no gateway sends, such as a `File`. */
const isData = (value: unknown): value is object =>
  typeof value === "object" &&
  value !== null &&
  (ArrayBuffer.isView(value) ? "length" in value : PROTOTYPES.has(Object.getPrototypeOf(value)));

export const originalOf = (value: unknown): unknown => ORIGINALS.get(value as object) ?? value;

export const splitOriginal: typeof split = (value) => split(originalOf(value));

const bytesOf = ({ buffer, byteOffset, byteLength }: ArrayBufferView): Uint8Array =>
  // A buffer that was transferred cannot be read.
  byteLength === 0 ? new Uint8Array() : new Uint8Array(buffer, byteOffset, byteLength);

const areSame = (these: readonly unknown[], those: readonly unknown[]): boolean =>
  these.length === those.length && these.every((each, at) => Object.is(each, those[at]));

function newPart<T>(kind: unknown, slots: readonly unknown[]): T {
  const part = join(kind, slots) as T & object;
  ORIGINALS.set(part, join(kind, slots) as object);
  return part;
}

/** Copies the parts that have no original yet. Costs only as much as those. */
export function withOriginals<T>(value: T): T {
  if (!isData(value) || ORIGINALS.has(value)) return value;
  const [kind, slots] = split(value);
  return newPart(kind, slots.map(withOriginals));
}

/** Shares the parts that equal their originals, and replaces the others, with or without their changes. */
export function reconciled<T>(value: T, changes: "keep" | "undo"): T {
  if (!isData(value)) return value;
  const original = ORIGINALS.get(value);
  if (original && ArrayBuffer.isView(value) && sameBytes(bytesOf(value), bytesOf(original as Uint8Array)))
    return value;
  const [wanted, other] = original && changes === "undo" ? [original, value] : [value, original];
  const [kind, slots] = split(wanted);
  const parts = slots.map((slot) => reconciled(slot, changes));
  const isUnchanged = other && kind !== "bytes" && areSame(slots, parts) && areSame(slots, split(other)[1]);
  return isUnchanged ? value : newPart(kind, parts);
}

export function copyOfOriginal(value: unknown): unknown {
  if (!isData(value)) return value;
  const [kind, slots] = splitOriginal(value);
  return join(kind, slots.map(copyOfOriginal));
}

/** Structural sharing between frames, which saves memory and lets the page skip redrawing unchanged parts. */

function areEqual(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  if (Array.isArray(a))
    return Array.isArray(b) && a.length === b.length && a.every((item, i) => areEqual(item, b[i]));
  const keys = Object.keys(a);
  return (
    keys.length === Object.keys(b).length &&
    keys.every((key) => areEqual(Reflect.get(a, key), Reflect.get(b, key)))
  );
}

/** Returns `before` if it equals `next`, otherwise `next`. For plain data. */
export const unlessSame = <T>(before: T | undefined, next: T): T =>
  before !== undefined && areEqual(before, next) ? before : next;

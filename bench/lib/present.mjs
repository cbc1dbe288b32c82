/**
 * Returns a value that must be there, as TypeScript's `!` does, and throws if it is not.
 * @type {<T>(value: T | null | undefined) => T}
 */
export function present(value) {
  if (value === null || value === undefined) throw new TypeError(`expected a value, not ${value}`);
  return value;
}

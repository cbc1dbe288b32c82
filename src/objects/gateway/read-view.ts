/** What `app.as` makes of a view that it has read. */
import { isScalar, join, split } from "../protocol/values.ts";
import { INSTANCES } from "../protocol/instances.ts";

/**
 * A copy that the program may change. Undeclared getters stay non-enumerable, so a `toJSON` carries them
 * into the props of a client component.
 */
export function ownCopy<T>(value: T): T {
  if (isScalar(value)) return value;
  const [kind, slots] = split(value);
  const copy = join(kind, slots.map(ownCopy)) as T & object;
  const getters = INSTANCES.get(copy)?.[1] as object | undefined;
  return getters ? Object.defineProperty(copy, "toJSON", { value: () => ({ ...copy, ...getters }) }) : copy;
}

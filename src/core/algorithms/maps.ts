/** Helpers for maps. This code also runs in browsers that lack `Map`'s own `getOrInsertComputed`. */

interface Keyed<Key, Value> {
  get(key: Key): Value | undefined;
  set(key: Key, value: Value): unknown;
}

/** Returns the key's value, which `make` creates on first use. */
export function getOrInsert<Key, Value>(map: Keyed<Key, Value>, key: Key, make: () => NoInfer<Value>): Value {
  let value = map.get(key);
  if (value === undefined) map.set(key, (value = make()));
  return value;
}

/** Adds the item to the key's list, and returns the list's new length. */
export const pushAt = <Key, Item>(lists: Keyed<Key, Item[]>, key: Key, item: Item): number =>
  getOrInsert(lists, key, () => []).push(item);

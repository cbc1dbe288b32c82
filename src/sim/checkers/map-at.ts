// A helper for nested maps.

/**
 * Returns the inner map, creating it on first use. Nested maps are much faster than composite string keys.
 */
export function mapAt<K, Inner, V>(maps: Map<K, Map<Inner, V>>, key: K): Map<Inner, V> {
  let map = maps.get(key);
  if (map === undefined) maps.set(key, (map = new Map<Inner, V>()));
  return map;
}

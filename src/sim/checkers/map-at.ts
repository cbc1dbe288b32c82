/** The inner map, which is made when it is first asked for. Maps within maps are much quicker than keys made of text. */
export function mapAt<K, Inner, V>(maps: Map<K, Map<Inner, V>>, key: K): Map<Inner, V> {
  let map = maps.get(key);
  if (map === undefined) maps.set(key, (map = new Map<Inner, V>()));
  return map;
}

import { avalanche } from "../../src/core/encoding/hash64.ts";

/** For solutions: a 32-bit hash of a value's JSON. The order of an array's items matters. */
export function hash(value: unknown): number {
  const characters = JSON.stringify(value).split("");
  return characters.reduce((sum, character) => avalanche(sum ^ character.charCodeAt(0)), 1) >>> 0;
}

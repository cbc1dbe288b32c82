/**
 * Encodes coordinates as a score: column and row in a 2^26 by 2^26 grid, with their bits interleaved. A cell
 * of a coarser grid is a range of scores.
 */
import type { Point } from "./sphere.ts";

export const MAX_LONGITUDE = 180;
/** Where the square map of Web Mercator ends. */
export const MAX_LATITUDE = 85.05112878;
export const FINEST = 1 << 26;

const BASE_32 = "0123456789bcdefghjkmnpqrstuvwxyz";

/** Which of `cells` equal parts between -max and max holds the angle. */
export const cellOf = (angle: number, max: number, cells: number): number =>
  Math.floor(((angle + max) / (2 * max)) * cells);

/** Where that part begins. */
const edgeOf = (cell: number, max: number, cells: number): number => -max + (cell / cells) * (2 * max);

export function interleave(column: number, row: number): number {
  let hash = 0;
  // The eastern and northern edges of the map take one bit more.
  for (let bit = 26; bit >= 0; bit--) hash = hash * 4 + (((column >> bit) & 1) * 2 + ((row >> bit) & 1));
  return hash;
}

export const scoreOf = ({ longitude, latitude }: Point): number =>
  interleave(cellOf(longitude, MAX_LONGITUDE, FINEST), cellOf(latitude, MAX_LATITUDE, FINEST));

/** The middle of the score's cell. */
export function pointOf(score: number): Point {
  const high = Math.floor(score / 0x1_0000_0000) | 0;
  const low = score | 0;
  return {
    longitude: middleOf(evenBits(high >>> 1) * 0x1_0000 + evenBits(low >>> 1), MAX_LONGITUDE),
    latitude: middleOf(evenBits(high) * 0x1_0000 + evenBits(low), MAX_LATITUDE),
  };
}

function evenBits(word: number): number {
  let bits = 0;
  for (let bit = 0; bit < 16; bit++) bits |= (word >>> bit) & (1 << bit);
  return bits;
}

const middleOf = (cell: number, max: number): number =>
  Math.min(max, (edgeOf(cell, max, FINEST) + edgeOf(cell + 1, max, FINEST)) / 2);

/** The standard geohash, whose grid reaches the poles. Redis gives ten characters and a zero. */
export function geohashText({ longitude, latitude }: Point): string {
  const cells = FINEST / 2;
  const hash = interleave(cellOf(longitude, MAX_LONGITUDE, cells) % cells, cellOf(latitude, 90, cells));
  return `${hash
    .toString(32)
    .padStart(10, "0")
    .replace(/./g, (digit) => BASE_32[Number.parseInt(digit, 32)]!)}0`;
}

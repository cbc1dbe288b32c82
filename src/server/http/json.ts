/**
 * Counts JSON before it is parsed, since two bytes of it can take a hundred of the heap. Large bodies then take turns.
 * No route gives a request's body to `JSON.parse` without coming here first.
 */
import type { ServerResponse } from "node:http";
import { MANY_VALUES, MAX_VALUES, REQUEST_HEAP_BYTES, VALUE_HEAP_BYTES } from "../options/heap.ts";

/** Whatever the heap, parsing more would block the node for seconds. */
export const MAX_JSON_VALUES = Math.min(MAX_VALUES, 1_000_000);
/** The text, and the strings in it, with two bytes for each character. */
const HEAP_BYTES_PER_BYTE = 4;

export const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const COMMA = 0x2c;
const BRACKET = 0x5b;
const BRACE = 0x7b;

/** The position of the quote that ends the string which begins at `start`, or the body's length. */
export function endOfString(body: Uint8Array, start: number): number {
  let at = start + 1;
  while (at < body.length && body[at] !== QUOTE) at += body[at] === BACKSLASH ? 2 : 1;
  return at;
}

/** The elements and properties at all depths. An empty array or object counts as if it had one. */
export function countValues(body: Uint8Array): number {
  let values = 0;
  for (let at = 0; at < body.length; at++) {
    const byte = body[at];
    if (byte === QUOTE) at = endOfString(body, at);
    else if (byte === COMMA || byte === BRACKET || byte === BRACE) values++;
  }
  return values;
}

interface Turn {
  readonly bytes: number;
  readonly begin: () => void;
}

/** Of all nodes in this process, which share its heap. In the order of arrival; those that fit have begun. */
const turns = new Set<Turn>();

function beginTurns(): void {
  let taken = 0;
  for (const { bytes, begin } of turns) {
    if (taken > 0 && taken + bytes > REQUEST_HEAP_BYTES) return;
    taken += bytes;
    begin();
  }
}

/**
 * Resolves to whether the body may be parsed, once there is room for it on the heap. It keeps that room until the
 * response has ended. False: it has too many values, or its client has left.
 */
export async function admitsJson(body: Uint8Array, response: ServerResponse): Promise<boolean> {
  if (body.length < MANY_VALUES) return true;
  const values = countValues(body);
  const bytes = HEAP_BYTES_PER_BYTE * body.length + VALUE_HEAP_BYTES * values;
  if (bytes < VALUE_HEAP_BYTES * MANY_VALUES) return true;
  if (values > MAX_JSON_VALUES || response.destroyed) return false;
  return new Promise((resolve) => {
    const turn = { bytes, begin: () => resolve(true) };
    turns.add(turn);
    response.once("close", () => {
      resolve(false);
      turns.delete(turn);
      beginTurns();
    });
    beginTurns();
  });
}

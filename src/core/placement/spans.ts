/** Intervals of keys. Keys are binary strings with their keyspace's prefix, compared in byte order. */
import { binaryString } from "../bytes.ts";

export interface Span {
  readonly from: string;
  /** Exclusive. */
  readonly to: string;
}

/** `;` follows `:`. */
export const spanOfKeyspace = (name: string): Span => ({ from: `${name}:`, to: `${name};` });

export const isEmpty = ({ from, to }: Span): boolean => from >= to;

export const includes = ({ from, to }: Span, key: string): boolean => from <= key && key < to;

export const intersection = (a: Span, b: Span): Span => ({
  from: a.from > b.from ? a.from : b.from,
  to: a.to < b.to ? a.to : b.to,
});

/** The keys that begin with `prefix`, which has a byte below 0xff. */
export function spanOfPrefix(prefix: string): Span {
  let last = prefix.length - 1;
  while (prefix[last] === "\xff") last--;
  return { from: prefix, to: prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1) };
}

/** The part of the span that remains once a scan has reached `next`. */
export const restOf = (span: Span, next: string, reverse: boolean): Span =>
  intersection(span, reverse ? { from: span.from, to: next } : { from: next, to: span.to });

/**
 * The key up to the end of its `{tag}`, or all of it. Keys with the same unit are neighbours, and always in
 * one shard.
 */
export function unitOf(key: string): string {
  const open = key.indexOf("{");
  const close = open < 0 ? -1 : key.indexOf("}", open);
  return close > open + 1 ? key.slice(0, close + 1) : key;
}

/** The unit that all keys share; null if they have several. */
export function commonUnit(keys: readonly Uint8Array[]): string | null {
  const unit = unitOf(binaryString(keys[0]!));
  return keys.every((key, i) => i === 0 || unitOf(binaryString(key)) === unit) ? unit : null;
}

/** Here and below, `spans` are sorted, and neither overlap nor touch. */
export const without = (spans: readonly Span[], gone: Span): Span[] =>
  spans
    .flatMap((span) => [restOf(span, gone.from, true), restOf(span, gone.to, false)])
    .filter((span) => !isEmpty(span));

export function joined(spans: readonly Span[], added: Span): Span[] {
  const others = without(spans, added);
  const from = others.find((span) => span.to === added.from)?.from ?? added.from;
  const to = others.find((span) => span.from === added.to)?.to ?? added.to;
  return [
    ...others.filter((span) => span.to < from),
    { from, to },
    ...others.filter((span) => span.from > to),
  ];
}

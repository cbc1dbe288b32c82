/**
 * Entity tags. A key's tag is its version, which changes with every write, even across deletion, and never
 * equals that of an absent key. A write with `If-Match` is a compare-and-set.
 */
import type { Checked } from "./route.ts";
import { malformed } from "./calls.ts";

export type Precondition =
  | { readonly kind: "none" }
  | { readonly kind: "exists" }
  | { readonly kind: "absent" }
  | { readonly kind: "version"; readonly version: number }
  /** A weak tag, which never matches (RFC 9110, 13.1.1). */
  | { readonly kind: "weak" }
  /** No key can ever meet it. */
  | { readonly kind: "impossible" };

export const etagOf = (version: number): string => `"${version}"`;

/** The precondition of a write. Compare-and-set takes one tag, so lists of tags are rejected. */
export function preconditionOf({ incoming }: Checked<unknown, unknown>): Precondition {
  const match = incoming.headers["if-match"];
  const noneMatch = incoming.headers["if-none-match"];
  if (match !== undefined && noneMatch !== undefined)
    throw malformed("If-Match", "it cannot be combined with If-None-Match");
  if (noneMatch !== undefined) {
    if (noneMatch.trim() === "*") return { kind: "absent" };
    throw malformed("If-None-Match", "a write takes only *, which means that the key must not exist");
  }
  if (match === undefined) return { kind: "none" };
  if (match.trim() === "*") return { kind: "exists" };
  const parsed = /^(W\/)?"([^"]*)"$/.exec(match.trim());
  if (parsed === null) throw malformed("If-Match", 'expected one tag such as "42", or *');
  if (parsed[1] !== undefined) return { kind: "weak" };
  // A text that is no version of an existing key.
  if (!/^\d{1,16}$/.test(parsed[2]!)) return { kind: "impossible" };
  const version = Number(parsed[2]);
  return version % 2 === 0 ? { kind: "version", version } : { kind: "impossible" };
}

/** Whether the caller of a read already has this version. */
export function isKnown({ incoming }: Checked<unknown, unknown>, version: number): boolean {
  const known = incoming.headers["if-none-match"];
  if (known === undefined) return false;
  const tags = known.split(",").map((tag) => tag.trim().replace(/^W\//, ""));
  return tags.includes("*") || tags.includes(etagOf(version));
}

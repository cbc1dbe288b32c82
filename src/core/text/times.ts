/** Tells times and zones that have one meaning from those that have several. */

const DATE = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:?\d\d)$/i;

/** `Date.parse` also takes February 31, and reads a time without a zone in that of this machine. */
export function isZonedTime(text: string): boolean {
  const day = DATE.exec(text)?.[1];
  return day !== undefined && !Number.isNaN(Date.parse(text)) && new Date(day).toISOString().startsWith(day);
}

/** Why `Intl` may take this name for another zone than its author, as the rest of a sentence about it; or null. */
export function zoneAmbiguity(name: string): string | null {
  // To `Intl`, BST is Bangladesh, and EST has no summer time while PST has. Etc/GMT+5 is behind UTC, while +05:00 is
  // ahead of it.
  return /^(?!utc|gmt)[a-z]{3}$|[+\u2212-]\d/i.test(name)
    ? "is ambiguous: name a place, such as Europe/Berlin, or UTC"
    : null;
}

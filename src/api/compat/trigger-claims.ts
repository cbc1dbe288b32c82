/**
 * A server of 0.5.0 would skip triggers. It fails the calls of an object with a later format, but hands on one with a
 * later version of the class. So objects with triggers, and their servers' names, show it a version that no class has.
 */
const SHOWN_VERSION = 9_999_999_999;

/** Follows the true version in the name of a server whose class may have triggers. */
export const TRIGGER_MARK: string = `.v${SHOWN_VERSION}`;

interface Versioned {
  readonly format: number;
  readonly version: number;
}

export function claimText(claim: Versioned): string {
  const { format, version } = claim;
  if (format <= 2 || version >= SHOWN_VERSION) return JSON.stringify(claim);
  return JSON.stringify({ ...claim, format: 2, version: SHOWN_VERSION, actual: { format, version } });
}

export function actualClaim<Claim extends Versioned>(stored: Claim & { actual?: Versioned }): Claim {
  return stored.actual === undefined ? stored : { ...stored, ...stored.actual, actual: undefined };
}

export const unmarked = (server: string): string =>
  server.replace(new RegExp(`(\\.v\\d+)\\${TRIGGER_MARK}(\\.\\w+)$`), "$1$2");

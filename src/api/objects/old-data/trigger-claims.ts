/**
 * Releases 0.6.0 to 1.4.0 disguise triggers: the claim of such an object, and its server's name, show a version that no
 * class has. The true one is in `actual`, and before the mark in the name.
 */
const MARKED_NAME = /(\.v\d+)\.v9999999999(\.\w+)$/;

interface Versioned {
  readonly format: number;
  readonly version: number;
}

export function actualClaim<Claim extends Versioned>(stored: Claim & { actual?: Versioned }): Claim {
  return stored.actual === undefined ? stored : { ...stored, ...stored.actual, actual: undefined };
}

export const unmarked = (server: string): string => server.replace(MARKED_NAME, "$1$2");

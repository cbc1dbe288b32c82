/** Queries for the keys that match a search. */
import { call, type Input } from "../api/index.ts";
import type { DataPlace } from "./place.ts";
import { type Scan, useScan } from "./scan.tsx";
import { binaryOf, fromBinary, inUrl } from "./text/bytes.ts";
import { patternOf, searchFor } from "./text/search.ts";

export const PAGE_KEYS = 100;

export const searchInput = (
  { keyspace, q = "", type }: DataPlace,
  cursor?: string,
): Input<"GET /v1/keyspaces/{keyspace}/prefixes"> => ({
  params: { keyspace },
  query: { match: inUrl(patternOf(q)), keyEncoding: "base64url", type, cursor },
});

export interface Counts {
  readonly scan: Scan<{ readonly cursor: string | null }>;
  /** The keys counted so far. */
  readonly total: number;
  /** Counts, keyed by the search that finds each group. */
  readonly groups: ReadonlyMap<string, number>;
  /** The group that is still being counted. */
  readonly unfinished: string | undefined;
}

/** `firstSteps`: of about 40,000 keys each, before it pauses. */
export function useCounts(place: DataPlace, firstSteps?: number): Counts {
  const scan = useScan({
    key: ["prefixes", searchInput(place)],
    ...(firstSteps !== undefined && { firstSteps }),
    step: (cursor, signal) =>
      call("GET /v1/keyspaces/{keyspace}/prefixes", searchInput(place, cursor), signal),
  });
  const groups = new Map<string, number>();
  const named = scan.steps.flatMap((step) => step.groups);
  for (const { prefix, keys } of named) {
    const q = searchFor(prefix);
    groups.set(q, (groups.get(q) ?? 0) + keys);
  }
  const last = named
    .map(({ prefix }) => binaryOf(prefix))
    .sort()
    .at(-1);
  return {
    scan,
    total: scan.steps.reduce((sum, { keys }) => sum + keys, 0),
    groups,
    unfinished: scan.state === "done" || last === undefined ? undefined : searchFor(fromBinary(last)),
  };
}

/** Describes the quarantine state for operators. */
import type { QuarantineInfo } from "../../../api/quarantine.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { openCases } from "../../catalog/quarantine/cases.ts";
import {
  awaitedBy,
  type QuarantineState,
  isObsolete,
  type CatalogView,
} from "../../catalog/quarantine/state.ts";

export const NO_QUARANTINE: QuarantineInfo = { cases: [], held: [] };

export function describeQuarantine(
  catalog: CatalogView,
  { cases, holds }: QuarantineState,
  now: Millis,
): QuarantineInfo {
  const held = holds.flatMap((hold) => {
    const { fingerprint, group, index, ruling } = hold;
    const found = ruling === null ? catalog.groups.find(({ id }) => id === group) : undefined;
    if (found === undefined || isObsolete(catalog, hold)) return [];
    return {
      fingerprint,
      group,
      keyspace: found.keyspace,
      shard: found.shard,
      index,
      awaited: awaitedBy(catalog, hold),
    };
  });
  return { cases: openCases(cases, now), held };
}

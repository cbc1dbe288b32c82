/** Describes the quarantine state for operators. */
import type { GroupId } from "../../core/ids.ts";
import type { LogIndex, Millis } from "../../core/machine.ts";
import { type Case, openCases } from "./judging/cases.ts";
import type { Fingerprint } from "./judging/fingerprint.ts";
import { awaitedBy, type Docket, isMoot } from "../catalog/quarantine.ts";
import type { Catalog } from "../catalog/state.ts";

/** A quarantined write in a log, before which replicas have stopped. */
export interface HeldWrite {
  readonly fingerprint: Fingerprint;
  readonly group: GroupId;
  readonly keyspace: string;
  readonly shard: number;
  readonly index: LogIndex;
  /**
   * Nodes that have not confirmed stopping before the write. If empty, an operator has to skip or release it.
   */
  readonly awaited: readonly string[];
}

export interface QuarantineInfo {
  readonly cases: readonly Case[];
  readonly held: readonly HeldWrite[];
}

export const NO_QUARANTINE: QuarantineInfo = { cases: [], held: [] };

export function describeQuarantine(catalog: Catalog, { cases, holds }: Docket, now: Millis): QuarantineInfo {
  const held = holds.flatMap((hold) => {
    const { fingerprint, group, index, ruling } = hold;
    const found = ruling === null ? catalog.groups.find(({ id }) => id === group) : undefined;
    if (found === undefined || isMoot(catalog, hold)) return [];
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

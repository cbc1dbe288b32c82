/**
 * Keeps recovery from applying quarantined writes, which would kill this process as they killed the nodes.
 */
import type { Case, Fingerprint } from "../../../api/quarantine.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { LogIndex } from "../../../core/replication/machine.ts";
import type { Batch } from "../../../data/engine/log/batch.ts";
import type { Catalog } from "../../catalog/state.ts";
import type { AnyStep, BatchState, Stepped } from "../../replicas/hosting/quarantine-guard.ts";
import { describeOperation, identify, WatchList } from "../../replicas/quarantine/operations.ts";
import { stampOf } from "../../replicas/quarantine/shard-guard.ts";
import { EMPTY_QUARANTINE, type Hold, withReport } from "../../catalog/quarantine/state.ts";
import { skipping } from "../../replicas/quarantine/watched-runs.ts";
import type { Survivor } from "./survivor.ts";

/**
 * Adds the reports that only the nodes have: a poison request may have cost the system group its majority
 * before it was reported.
 */
export function withReportsOf(survivors: readonly Survivor[], catalog: Catalog): Catalog {
  const saved = survivors.flatMap(({ quarantine }) => quarantine ?? []);
  if (saved.length === 0) return catalog;
  const newest = saved.reduce(
    (best, { docket }) => (docket.version > best.version ? docket : best),
    catalog.quarantine ?? EMPTY_QUARANTINE,
  );
  const quarantine = saved
    .flatMap(({ unfiled }) => unfiled)
    .reduce((state, report) => withReport(catalog, state, report), newest);
  return { ...catalog, quarantine };
}

/** Filters quarantined writes out of one group's logs. */
export class QuarantineFilter {
  /** Commands and keys of the writes that were left out. */
  readonly skipped: string[] = [];
  readonly #holds: readonly Hold[];
  readonly #cases: WatchList<Case>;

  /** A replica that merges skips only what it has promised to: others may have the effect of anything else. */
  constructor({ quarantine = EMPTY_QUARANTINE }: Catalog, group: GroupId, isOrdered: boolean) {
    this.#holds = quarantine.holds.filter((hold) => hold.group === group);
    const cases = quarantine.cases.filter(
      ({ state, service }) => isOrdered && state === "quarantined" && service === null,
    );
    this.#cases = new WatchList(cases.map((each) => [each.fingerprint, each]));
  }

  start<Step extends AnyStep>(state: BatchState<Step>, index: LogIndex, batch: Batch): Stepped<Step> {
    const killers = [...this.#held(index, batch), ...this.#unreached(index, batch)];
    if (killers.length === 0) return state.start(batch);
    for (const operation of batch.operations)
      if (killers.includes(identify(operation))) this.skipped.push(describeOperation(operation));
    return skipping(killers, batch, (rest) => state.start(rest));
  }

  #held(index: LogIndex, batch: Batch): Fingerprint[] {
    return this.#holds
      .filter((hold) => hold.index === index && hold.stamp === stampOf(batch) && hold.ruling !== "run")
      .map(({ fingerprint }) => fingerprint);
  }

  /**
   * Copies of a quarantined write that no replica is known to have reached. Those before a hold were
   * harmless, and may have been acknowledged.
   */
  #unreached(index: LogIndex, { operations, time }: Batch): Fingerprint[] {
    if (this.#cases.isEmpty || this.#holds.some((hold) => hold.index > index)) return [];
    return operations
      .flatMap((operation) => this.#cases.find(operation) ?? [])
      .filter(({ until }) => time < until)
      .map(({ fingerprint }) => fingerprint)
      .filter((killer) => !this.#holds.some((hold) => hold.index === index && hold.fingerprint === killer));
  }
}

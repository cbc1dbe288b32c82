/** What becomes of one shard, whatever its protocol. */
import type { NodeId } from "../core/ids.ts";
import type { LogIndex } from "../core/machine.ts";
import type { Batch } from "../data/batch.ts";
import type { Hold } from "../node/catalog/quarantine.ts";
import type { CatalogGroup, CatalogKeyspace } from "../node/catalog/state.ts";
import { stampOf } from "../node/quarantine/shard-sentry.ts";
import { skipping } from "../node/quarantine/watched-runs.ts";
import type { AnyStep, BatchState, Stepped } from "../replication/hosting/sentry.ts";
import type { Copy } from "./survivor.ts";
import type { Workbench } from "./workbench.ts";

export interface Remains {
  readonly keyspace: CatalogKeyspace;
  readonly group: CatalogGroup;
  readonly copies: readonly Copy[];
  /** Quarantined writes in its logs. */
  readonly holds: readonly Hold[];
  readonly blank: Workbench;
}

export interface Rebirth {
  /** The one node of the new cluster. */
  readonly node: NodeId;
  /** Versions and log indexes go on from here. */
  readonly floor: number;
}

export interface Salvaged {
  readonly bench: Workbench;
  /** The nodes whose data it has. Empty: the shard is lost. */
  readonly sources: readonly string[];
  readonly keys: number;
  /** By the wall clock; null: there is none, or the protocol does not tell. */
  readonly lastWrite: number | null;
  /** Log entries that were applied without proof that they had been committed. */
  readonly tail: number;
  /** Of its versions and log indexes. */
  readonly highest: number;
  /** Makes `bench` the state of the new replica, and returns the records of its log. */
  renew(rebirth: Rebirth): Promise<readonly Uint8Array[]>;
}

export const namesOf = (copies: readonly Copy[]): string[] =>
  copies.map(({ survivor }) => survivor.identity.name);

/** Without quarantined writes, unless they were released: they would end this process too. */
export function startLogged<Step extends AnyStep>(
  state: BatchState<Step>,
  holds: readonly Hold[],
  index: LogIndex,
  batch: Batch,
): Stepped<Step> {
  const skipped = holds
    .filter((hold) => hold.index === index && hold.stamp === stampOf(batch) && hold.ruling !== "run")
    .map(({ fingerprint }) => fingerprint);
  return skipped.length === 0 ? state.start(batch) : skipping(skipped, batch, (rest) => state.start(rest));
}

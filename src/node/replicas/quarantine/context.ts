/** What quarantine gets from its node. */
import type { GroupId, NodeId } from "../../../core/ids.ts";
import type { Clock, Logger, Transport } from "../../../core/world.ts";
import type { Replica } from "../replica.ts";
import type { BlackBox, QuarantineOptions } from "./black-box.ts";
import type { CatalogView, QuarantineReport } from "../../catalog/quarantine/state.ts";

/** Not a `NodeContext`: the catalog stores the quarantine state, so this folder lies below it. */
export interface QuarantineContext {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly transport: Transport;
  readonly box: BlackBox;
  readonly options: QuarantineOptions;
  readonly self: NodeId;
  readonly name: string;
  /** Instance id of the data directory. State saved by another instance is ignored. */
  readonly instance: string;
  /** Identifies this incarnation of the node. */
  readonly epoch: number;
  /** The version that the data directory had committed to at startup. */
  readonly committedVersion: number;
  clusterVersion(): number;
  catalog(): CatalogView;
  readonly isPinned: (key: Uint8Array) => boolean;
  /** Proposes the report to the catalog. */
  change(report: QuarantineReport, done: (result: { readonly ok: boolean }) => void): void;
  replica(group: GroupId): Replica | undefined;
  schedule(replica: Replica): void;
}

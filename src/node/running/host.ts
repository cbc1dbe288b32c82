/** What `Running` gets from its node. Storage may be closed and opened anew, for example to heal damage. */
import type { DiskError, World } from "../../core/world.ts";
import type { KeyCounts } from "../../data/engine/state/shard-state.ts";
import type { RoutingTable } from "../catalog/routing-table.ts";
import type { Catalog } from "../catalog/state.ts";
import type { ClusterClock } from "../cluster/cluster-clock.ts";
import type { Findings } from "../cluster/comparison.ts";
import type { Formation } from "../cluster/formation.ts";
import type { Loads } from "../network/peers/loads.ts";
import type { PrefixRouting } from "../moving/prefixes/routing.ts";
import type { CallRelay } from "../network/call-relay/call-relay.ts";
import type { Channels } from "../network/channels/channels.ts";
import type { ShardOutbox } from "../network/channels/outbox.ts";
import type { MeshTransport } from "../network/mesh/mesh-transport.ts";
import type { Inquiries } from "../network/peers/inquiries.ts";
import type { NodeOptions } from "../options.ts";
import type { LostFiles } from "../replicas/log/lost-files.ts";
import type { Replica } from "../replicas/replica.ts";
import type { Requests } from "../requests/requests.ts";
import type { Watches } from "../requests/watches.ts";

/** The parts that exist for as long as the node does. */
export interface NodeParts {
  readonly world: World;
  readonly options: NodeOptions;
  readonly transport: MeshTransport;
  readonly requests: Requests;
  readonly prefixes: PrefixRouting;
  readonly watches: Watches;
  readonly onCatalogChange: () => void;
  readonly channels: Channels;
  readonly outbox: ShardOutbox;
  readonly relay: CallRelay;
  readonly lost: LostFiles;
  readonly inquiries: Inquiries;
  readonly loads: Loads;
  /** The same as `world.clock`. */
  readonly clusterClock: ClusterClock;
}

export interface RunningHost extends NodeParts, Findings {
  readonly formation: Formation;
  readonly counters: {
    leaderChanges: number;
    framesDropped: number;
    snapshotBytes: number;
    writesLost: number;
    readonly keys: KeyCounts;
  };
  /** The routing table of the newest locally known catalog. */
  table(): RoutingTable;
  /** The catalog holds everything from before the start of this process. */
  isCatalogCurrent(): boolean;
  /** The node is copying its data back after damage. */
  isHealing(): boolean;
  onCatalog(catalog: Catalog): void;
  /** The data directory has turned out to be an old copy. */
  onRolledBack(): void;
  storageFailed(error: DiskError): void;
  /** A replica was deleted here; its counters remain part of the totals. */
  onDeleted(replica: Replica): void;
}

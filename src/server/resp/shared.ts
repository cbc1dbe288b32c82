/** State shared by all RESP endpoints of a node, so that CONFIG SET and statistics cover all of them. */
import type { Logger } from "../../core/world.ts";
import type { KvorumNode } from "../../node/api.ts";
import { type Transfers, transfersWithin } from "../listeners/transfers.ts";
import { Monitoring } from "./monitoring/monitoring.ts";
import { Notifications } from "./notifications/notifications.ts";
import { DEFAULT_OPTIONS, type RespOptions } from "../options/resp-limits.ts";
import { TrackingTable } from "./tracking/table.ts";
import { ExpiryCounts } from "./monitoring/expiry-counts.ts";
import { UsageFigures } from "./monitoring/usage.ts";
import { Monitors } from "./monitoring/monitors.ts";
import { AllClients } from "./all-clients.ts";
import { CursorTable } from "./cursors.ts";
import { Failovers } from "./failovers.ts";
import { HashSnapshots } from "./hash-snapshots.ts";
import { ClientPause } from "./pause.ts";
import { StrandedClients } from "./stranded.ts";
import { WriteTurns } from "./write-turns.ts";
import type { Load } from "./window.ts";

export class Shared {
  readonly writeTurns = new WriteTurns();
  readonly options: RespOptions;
  readonly load: Load;
  readonly transfers: Transfers;
  readonly pause = new ClientPause();
  readonly allClients: AllClients;
  readonly cursors: CursorTable;
  readonly hashSnapshots: HashSnapshots;
  readonly failovers: Failovers;
  readonly stranded: StrandedClients;
  readonly monitoring = new Monitoring();
  readonly monitors = new Monitors();
  readonly notifications: Notifications;
  readonly usage: UsageFigures;
  readonly expiryCounts: ExpiryCounts;
  readonly tracking: TrackingTable;
  /** Settings of Redis that mean nothing here, as CONFIG SET left them. */
  readonly accepted = new Map<string, string>();

  constructor(
    node: KvorumNode,
    log: Logger,
    options: Partial<RespOptions> = {},
    maxTrackingBytes = Infinity,
    transfers?: Transfers,
  ) {
    this.notifications = new Notifications(node, log);
    this.usage = new UsageFigures(node);
    this.expiryCounts = new ExpiryCounts(node);
    this.options = { ...DEFAULT_OPTIONS, ...options };
    this.transfers = transfers ?? transfersWithin(this.options.maxBufferedBytes);
    this.allClients = new AllClients(node);
    this.cursors = new CursorTable(node, this.options.maxCursors);
    this.hashSnapshots = new HashSnapshots(node);
    this.failovers = new Failovers(node, this.options);
    this.stranded = new StrandedClients(node);
    this.load = { underWay: 0, limit: this.options.maxCommandsUnderWay };
    this.tracking = new TrackingTable(node, this.options, maxTrackingBytes);
  }
}

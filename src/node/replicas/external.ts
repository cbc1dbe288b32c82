/**
 * How a node reaches the engine that stores its `external` keyspaces (src/server/etcd). They have no
 * replicas: every node asks the engine itself.
 */
import type { ExternalStatus } from "../../api/status.ts";
import type { GroupId } from "../../core/ids.ts";
import type { History } from "../../data/engine/state/history.ts";
import type { RoutingTable } from "../catalog/routing-table.ts";
import type { QuarantineGuard } from "./hosting/quarantine-guard.ts";
import type { Request } from "./request.ts";

export interface ExternalHost {
  /** The node's wall-clock time, in whole milliseconds since 1970. */
  wall(): number;
  table(): RoutingTable;
  quarantineGuard(group: GroupId): QuarantineGuard;
  /** The group's history has grown. */
  onChanges(group: GroupId): void;
}

export interface ExternalEngine {
  take(request: Request): void;
  /** Kept current for as long as somebody asks for it; null until it has begun. */
  history(group: GroupId): History | null;
  /** Deletes all that is stored for a keyspace. `problem`: why that may not have happened. */
  erase(keyspace: string, done: (problem: string | null) => void): void;
  /** Why histories stand still, or null. */
  cutOff(): string | null;
  status(): ExternalStatus;
  close(): void;
}

export const NO_ETCD = "This node knows no etcd: start all nodes with etcd.endpoints (--etcd-endpoints).";

export const NO_ENGINE: ExternalEngine = {
  take: (request) => request.giveUp("contradiction", NO_ETCD),
  history: () => null,
  erase: (_keyspace, done) => done(NO_ETCD),
  cutOff: () => null,
  status: () => ({ store: null, problem: "etcd.endpoints is not set" }),
  close: () => undefined,
};

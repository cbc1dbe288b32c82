/** Administrative requests, which the catalog or the leader of a shard decides, and their results. */
import type { GroupId } from "../core/ids.ts";
import type { GossipSpec } from "../core/replication/gossip.ts";
import type { Ack } from "../core/replication/machine.ts";
import type { Quorums } from "../core/replication/quorum-sets.ts";
import type { MinInSync, Replication } from "../core/replication/replications.ts";
import type { KeyspaceDeclaration, KeyspaceLimits, Locality, SplitReason } from "./keyspaces.ts";
import type { Plan } from "./plan.ts";
import type { Finding, QuarantineOrder } from "./quarantine.ts";
import type { MaintenanceChange, SettingChange } from "./settings.ts";
import type { UpgradeRequest } from "./upgrade.ts";
import type { UserDelete, UserSet } from "./users.ts";

export interface DryRun {
  /** Changes nothing: the answer is the refusal that the request would get, or has its `plan`. */
  readonly dryRun?: boolean;
}

/** What is left out stays as it is. `leaderRegion: null`, `regions: []` and `readReplicas: {}` unset. */
export interface AlterRequest extends Omit<Locality, "leaderRegion">, DryRun {
  readonly type: "keyspace-alter";
  readonly name: string;
  readonly limits: Partial<KeyspaceLimits>;
  readonly ack?: Ack;
  readonly minInSync?: MinInSync;
  readonly gossip?: Partial<GossipSpec>;
  readonly replicas?: number;
  /** Left out, a majority stays a majority of `replicas`, and any other number stays as it is. */
  readonly quorum?: Partial<Quorums>;
  /** A number also ends automatic splitting, unless `splitFor` is given. */
  readonly shards?: number | "auto";
  /** What a node has found in a keyspace that is split only if it holds nothing but objects. @internal */
  readonly holds?: "objects" | "keys";
  /** The cluster itself asks for `shards`. @internal */
  readonly splitFor?: SplitReason;
  /** With `splitFor`: the split is only noted as held back by this slot. @internal */
  readonly blockerSlot?: number;
  readonly leaderRegion?: string | null;
}

/** Moves the keys that a keyspace hides in `default` into it. */
export interface TakeOverRequest {
  readonly type: "keyspace-take-over";
  readonly name: string;
  readonly discard?: boolean;
}

/** Requests from operators and the balancer. `key`: a binary string, without the keyspace's prefix. */
export type RangeRequest = { readonly name: string; readonly key: string; readonly automatic?: true } & (
  | { readonly type: "range-split"; readonly shard?: number }
  /** The key's range and the one before it. */
  | { readonly type: "range-merge" }
  | { readonly type: "range-move"; readonly shard: number }
);

export type MigrationTarget = Pick<
  KeyspaceDeclaration,
  "ack" | "answer" | "order" | "quorum" | "minInSync"
> & {
  readonly replication: Replication;
};

export type MigrationRequest =
  | { readonly type: "migration-start"; readonly name: string; readonly to: MigrationTarget }
  | { readonly type: "migration-cancel"; readonly name: string };

/**
 * Continues a shard from the replica at `node`, although that may lack acknowledged writes (V9 in
 * core/replication/views.ts, C8 in protocols/merging/SPEC.md).
 */
export interface Promotion {
  readonly type: "shard-promote";
  readonly name: string;
  readonly shard: number;
  readonly node: string;
}

export type AdminRequest =
  | ({ readonly type: "keyspace-create"; readonly spec: KeyspaceDeclaration } & DryRun)
  | AlterRequest
  /** `force`: also if that may abort the parts of committed transactions in other keyspaces. */
  | { readonly type: "keyspace-drop"; readonly name: string; readonly force?: boolean }
  /** Spreads its shards evenly over the nodes that there are now. */
  | ({ readonly type: "keyspace-spread"; readonly name: string } & DryRun)
  | TakeOverRequest
  /** Answered once this node knows the keyspace of a Redis database, or that there is none. */
  | { readonly type: "database-open"; readonly database: number; readonly creates: boolean }
  | RangeRequest
  | MigrationRequest
  | Promotion
  | UpgradeRequest
  /** A user with a verifier in place of the password: see `src/server/security`. */
  | UserSet
  | UserDelete
  | SettingChange
  | MaintenanceChange
  | QuarantineOrder
  /** A proxy's report about a service behind it. */
  | Finding
  /** Nodes add themselves when they join; this removes one: its replicas move to other nodes. */
  | ({ readonly type: "node-remove"; readonly node: string } & DryRun)
  /** Moves the leadership of one shard (or of all that `from` leads) to the node named `to`. */
  | { readonly type: "transfer-leader"; readonly group: GroupId; readonly to: string }
  /** Ends what a shard has prepared of a transaction, as its decider says. */
  | { readonly type: "transaction-settle"; readonly group: GroupId; readonly id: string }
  /** Compares the replicas of one shard; a replica found to be wrong is repaired. */
  | { readonly type: "verify"; readonly group: GroupId; readonly repair?: RepairOrder | undefined };

/** Has `verify` repair the records that differ, each by its majority, and the counts that are wrong. */
export interface RepairOrder {
  /** Names of nodes. Where there is no majority, the first of them that has a replica decides. */
  readonly prefer?: readonly string[] | undefined;
}

export interface KeyFinding {
  /** Quotes, backslashes and bytes that are not printable ASCII are written as `\xNN`. */
  readonly key: string;
  /** The first four still need a repair. See "Repairing keys" in docs/operating/disks.md. */
  readonly state:
    | "differs"
    | "damaged"
    | "undecided"
    | "closed"
    | "repaired"
    | "preferred"
    | "recounted"
    | "removed"
    | "reopened";
}

export interface Damage {
  /** Something is still wrong, or the work was not finished. */
  readonly remains: boolean;
  /** The shard's leader changed before the end, so another attempt can get further. */
  readonly isInterrupted?: boolean;
  readonly keys: readonly KeyFinding[];
  /** Findings that concern no single key, for people to read. */
  readonly notes: readonly string[];
}

/** How the replicas of one shard compare. */
export interface Verification {
  readonly group: GroupId;
  /** All of them answered, and hold the same. */
  readonly equal: boolean;
  readonly replicas: readonly {
    readonly node: string;
    /**
     * `wrong`: the others agree on something else. `differs`: no majority shows which is right. `unknown`:
     * not compared, see `detail`.
     */
    readonly state: "equal" | "wrong" | "differs" | "unknown";
    readonly records: number | null;
    readonly detail: string | null;
  }[];
  /** For a shard with a log, if something was found or a repair was asked for. Equal replicas can be damaged too. */
  readonly damage?: Damage;
}

export type AdminResult =
  | {
      readonly ok: true;
      readonly detail: string;
      readonly verification?: Verification;
      /** Only with `dryRun`. */
      readonly plan?: Plan;
      /** For `keyspace-alter`: a status shows the change from this version on. */
      readonly catalogVersion?: number;
    }
  | { readonly ok: false; readonly code: string; readonly message: string };

/** Users, and the roles that they have in keyspaces (docs/operating/security.md). */

/**
 * `call` may only call served objects, and `read` may only read. `write` includes both, and `admin` all three.
 * `admin` of every keyspace (`*`) is admin of the cluster: nodes, users, leaderships.
 */
export const ROLES = ["call", "read", "write", "admin"] as const;

export type Role = (typeof ROLES)[number];

/** A role in every keyspace whose name matches: a name, or a pattern with `*` and `?`. */
export interface Grant {
  readonly keyspace: string;
  readonly role: Role;
}

export const EVERY_KEYSPACE = "*";

/** Neither includes the other. */
export const CHANNEL_ROLES = ["subscribe", "publish"] as const;

export type ChannelRole = (typeof CHANNEL_ROLES)[number];

/** A role on every channel whose whole name matches: a name, or a pattern with `*`. */
export interface ChannelGrant {
  readonly pattern: string;
  readonly role: ChannelRole;
}

/** What a user may use of each node, over all endpoints. A field that is left out has no limit. */
export type UserLimits = {
  readonly connections?: number;
  readonly requestsPerSecond?: number;
  /** The bytes of requests and replies together. */
  readonly bytesPerSecond?: number;
};

/** What a user with limits uses of one node. All but the first two are totals since the node started. */
export interface UserUsage {
  readonly connections: number;
  /** Connections that wait for the user's rate. */
  readonly waiting: number;
  /** Connections over the limit. */
  readonly refused: number;
  readonly requests: number;
  readonly bytes: number;
  /** Requests that had to wait. */
  readonly delayed: number;
}

export interface UserSet {
  readonly type: "user-set";
  readonly name: string;
  /** Without it, an existing user keeps the password. */
  readonly verifier?: string;
  /** Without them, an existing user keeps the grants. */
  readonly grants?: readonly Grant[];
  /** Likewise. This and `limits` need cluster version 6, unless they are empty. */
  readonly channels?: readonly ChannelGrant[];
  /** Replaces all limits. Without it, an existing user keeps them. */
  readonly limits?: UserLimits;
  /**
   * Succeeds only while there are no users. Creates the first one without a login, even via an outdated node.
   */
  readonly first?: true;
  /** Set by a restore: the digest of its backup's users. */
  readonly restoredFrom?: string;
}

export interface UserDelete {
  readonly type: "user-delete";
  readonly name: string;
}

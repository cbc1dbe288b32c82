/** Permissions: the roles that a user's grants give in each keyspace. */
import { compileGlob } from "../../data/engine/glob.ts";
import { EVERY_KEYSPACE, type Grant, type Role } from "../../api/users.ts";

const RANK: Readonly<Record<Role, number>> = { read: 1, write: 2, admin: 3 };

/**
 * A pseudo keyspace for monitoring: read access shows the activity of the cluster and all keyspaces, but no
 * data. No real keyspace can have this name, and only the pattern `*` matches it.
 */
const CLUSTER = "_cluster";

/** The limit on cached ranks. Further keyspaces are looked up again. */
const MAX_RANKS = 2_000;

/** A role in one keyspace, in every keyspace there may ever be, or less than that. */
export type Need =
  | { readonly type: "login" }
  | { readonly type: "keyspace"; readonly keyspace: string; readonly role: Role }
  /** Permission to see a keyspace's description and activity, but not its data. */
  | { readonly type: "sees"; readonly keyspace: string }
  | { readonly type: "everywhere"; readonly role: Role };

export class Access {
  /** Null for an anonymous caller when no login is required. */
  readonly user: string | null;
  readonly grants: readonly Grant[];
  readonly #everywhere: number;
  readonly #monitors: boolean;
  readonly #grants: readonly { readonly matches: (name: string) => boolean; readonly rank: number }[];
  /** By keyspace. */
  readonly #ranks = new Map<string, number>();

  constructor(user: string | null, grants: readonly Grant[]) {
    this.user = user;
    this.grants = grants;
    this.#grants = grants.map(({ keyspace, role }) => ({ matches: compileGlob(keyspace), rank: RANK[role] }));
    this.#everywhere = Math.max(
      0,
      ...grants.filter(({ keyspace }) => keyspace === EVERY_KEYSPACE).map(({ role }) => RANK[role]),
    );
    this.#monitors = this.everywhere("read") || grants.some(({ keyspace }) => keyspace === CLUSTER);
  }

  /** The same user, with no role above `read`. */
  readOnly(): Access {
    return new Access(
      this.user,
      this.grants.map(({ keyspace }) => ({ keyspace, role: "read" })),
    );
  }

  /** Whether its name, shards and progress may be told. */
  sees(keyspace: string): boolean {
    return this.#monitors || this.in(keyspace, "read");
  }

  /** In every keyspace, those to come included. */
  everywhere(role: Role): boolean {
    return this.#everywhere >= RANK[role];
  }

  /** `keyspace` is one that exists, or is about to. */
  in(keyspace: string, role: Role): boolean {
    if (this.#everywhere >= RANK[role]) return true;
    let rank = this.#ranks.get(keyspace);
    if (rank === undefined) {
      rank = Math.max(
        0,
        ...this.#grants.filter(({ matches }) => matches(keyspace)).map((grant) => grant.rank),
      );
      if (this.#ranks.size >= MAX_RANKS) this.#ranks.clear();
      this.#ranks.set(keyspace, rank);
    }
    return rank >= RANK[role];
  }

  allows(need: Need): boolean {
    switch (need.type) {
      case "login":
        return true;
      case "keyspace":
        return this.in(need.keyspace, need.role);
      case "sees":
        return this.sees(need.keyspace);
      case "everywhere":
        return this.everywhere(need.role);
    }
  }
}

/** The access of callers who need not log in. */
export const FULL_ACCESS = new Access(null, [{ keyspace: EVERY_KEYSPACE, role: "admin" }]);

/** The access of a caller whose login ended while a command was in flight. */
export const NO_ACCESS = new Access(null, []);

/** What a node knows of the users. The catalog of a node that starts, joins or heals is empty, which does not mean that there are none. */
import { type Catalog, EMPTY_CATALOG } from "./state.ts";
import type { CatalogUser } from "./users.ts";

/**
 * `unknown`: not even whether there are any. `expected`: there are some, still to be loaded.
 * `stored`: as they were when the node last served, which has to do while there is no majority. `current`: confirmed by one.
 */
export type UsersKnowledge = "unknown" | "expected" | "stored" | "current";

interface Circumstances {
  readonly identity: { readonly served?: true; readonly hasUsers?: true };
  readonly catalogCurrent: boolean;
}

export class KnownUsers {
  readonly #node: Circumstances;
  #newest: Pick<Catalog, "version" | "users"> | null = null;

  constructor(node: Circumstances) {
    this.#node = node;
  }

  get list(): readonly CatalogUser[] {
    return (this.#newest ?? EMPTY_CATALOG).users;
  }

  get knowledge(): UsersKnowledge {
    if (this.#node.catalogCurrent) return "current";
    if (this.#node.identity.hasUsers === true && this.list.length === 0) return "expected";
    return this.#newest === null ? "unknown" : "stored";
  }

  follow(catalog: Pick<Catalog, "version" | "users">): void {
    const { catalogCurrent, identity } = this.#node;
    // A new directory replays the cluster's past, with its passwords and the time before its first user.
    const isPast = identity.served !== true || catalog.version < (this.#newest?.version ?? 0);
    if (catalogCurrent || !isPast) this.#newest = catalog;
  }
}

/** Catalogs for tests that apply commands without a cluster. */
import { nodeId } from "../../core/ids.ts";
import { applyCatalogCommand } from "./commands.ts";
import { type Catalog, type CatalogNode, EMPTY_CATALOG, type NodeAddresses } from "./state.ts";

export const addresses = (port: number, zone?: string): NodeAddresses => ({
  peer: { host: "127.0.0.1", port },
  resp: `127.0.0.1:${port + 1}`,
  http: `127.0.0.1:${port + 2}`,
  ...(zone === undefined ? {} : { zone }),
});

export const founder = (id: number, zone?: string): CatalogNode => ({
  ...addresses(7000 + 10 * id, zone),
  id: nodeId(id),
  name: `n${id}`,
  instance: `directory-${id}`,
  leaving: false,
});

export const founded = (nodes: readonly CatalogNode[]): Catalog =>
  applyCatalogCommand(EMPTY_CATALOG, { type: "cluster-found", nodes }).catalog;

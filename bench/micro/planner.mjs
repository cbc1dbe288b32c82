/**
 * The planner on a large catalog: 100 nodes of weights 1 to 3, and 10,000 shards of three replicas. Build first:
 * npm run build.
 *
 *   node bench/micro/planner.mjs
 *
 * For each change of a cluster that was at rest:
 *   ms        processor time of one plan, the slowest of three
 *   copied    replicas that the plan copies to another node
 *   least     the fewest that give each node what it has afterwards
 *   off       how far the node that is furthest from its share by weight is from it afterwards
 *
 * `--smoke` only shows that the program works: see ../lib/smoke.mjs.
 */
import process from "node:process";
import { groupId, nodeId } from "../../dist/core/ids.js";
import { plan } from "../../dist/node/catalog/planner/planner.js";
import { unlessSmoke } from "../lib/smoke.mjs";
import { table } from "../lib/table.mjs";

/**
 * @import { CatalogKeyspace, CatalogNode } from "../../dist/node/catalog/state.js"
 * @typedef {Parameters<typeof plan>[0]} Catalog
 * @typedef {(id: number) => { region?: string, zone?: string }} SiteOf
 * @typedef {{ site: SiteOf, shardsEach: number, placement?: CatalogKeyspace["placement"] }} Setup
 */

const NODES = unlessSmoke(100, 20);
const SHARDS = unlessSmoke(10_000, 200);

/** @type {(id: number, site: SiteOf) => CatalogNode} */
const nodeOf = (id, site) => ({
  id: nodeId(id),
  name: `n${id}`,
  instance: "",
  resp: "",
  http: "",
  leaving: false,
  peer: { host: `n${id}`, port: 7412 },
  peerVersion: 5,
  weight: 1 + (id % 3),
  ...site(id),
});
/** @type {(count: number, site: SiteOf) => CatalogNode[]} */
const nodesOf = (count, site) => Array.from({ length: count }, (_, at) => nodeOf(at + 1, site));

/** @param {Catalog} catalog */
function placed(catalog, targets = plan(catalog)) {
  const groups = catalog.groups.map((group) => {
    const { replicas } = targets.get(group.id) ?? group;
    return { ...group, replicas, settled: replicas };
  });
  return { ...catalog, groups };
}

/** @type {(count: number, setup: Setup) => Catalog} */
function atRest(count, { site, shardsEach, placement = "spread" }) {
  /** @param {number} at */
  const nameOf = (at) => `k${Math.floor(at / shardsEach)}`;
  const groups = Array.from({ length: SHARDS }, (_, at) => ({
    id: groupId(at + 1),
    shard: at % shardsEach,
    founders: [],
    departed: [],
    keyspace: nameOf(at),
    replicas: [],
    settled: [],
  }));
  const names = new Set(groups.map(({ keyspace }) => keyspace));
  const keyspaces = [...names].map((name) => {
    const ids = groups.filter(({ keyspace }) => keyspace === name).map(({ id }) => id);
    /** @type {Partial<CatalogKeyspace>} */
    const keyspace = { name, replication: "raft", replicas: 3, placement, shards: ids.length, groups: ids };
    // The planner reads no other field.
    return /** @type {CatalogKeyspace} */ (keyspace);
  });
  return placed({ nodes: nodesOf(count, site), keyspaces, groups });
}

/** @type {(catalog: Catalog) => (node: number) => number} */
function loadsOf({ groups }) {
  const loads = new Map();
  for (const { replicas } of groups) for (const node of replicas) loads.set(node, (loads.get(node) ?? 0) + 1);
  return (node) => loads.get(node) ?? 0;
}

/** @param {number[]} numbers */
const sum = (numbers) => numbers.reduce((total, each) => total + each, 0);

/** @param {Catalog} catalog */
function measured(catalog) {
  let slowest = 0;
  let targets;
  for (let round = 0; round < 3; round++) {
    const began = process.cpuUsage();
    targets = plan(catalog);
    const { user, system } = process.cpuUsage(began);
    slowest = Math.max(slowest, (user + system) / 1000);
  }
  const after = placed(catalog, targets);
  const [had, has] = [loadsOf(catalog), loadsOf(after)];
  const staying = catalog.nodes.filter(({ lost }) => !lost);
  const share = (3 * SHARDS) / sum(staying.map(({ weight = 1 }) => weight));
  const copied = after.groups.map(
    ({ replicas }, at) => replicas.filter((node) => !catalog.groups[at].replicas.includes(node)).length,
  );
  const off = Math.max(...staying.map(({ id, weight = 1 }) => Math.abs(has(id) / weight / share - 1)));
  const least = sum(staying.map(({ id }) => Math.max(0, has(id) - had(id))));
  return [slowest.toFixed(0), String(sum(copied)), String(least), `${(100 * off).toFixed(1)}%`];
}

/** @type {SiteOf} */
const FIVE_REGIONS = (id) => ({ region: `r${id % 5}`, zone: `z${id % 4}` });
/** @type {Record<string, Setup>} */
const SETUPS = {
  "keyspaces of 1,000 shards": { site: () => ({}), shardsEach: 1000 },
  "keyspaces of 8 shards": { site: () => ({}), shardsEach: 8 },
  "5 regions of 4 zones": { site: FIVE_REGIONS, shardsEach: 100 },
  "placed by ring": { site: () => ({}), shardsEach: 1000, placement: "ring" },
  "placed by rendezvous": { site: () => ({}), shardsEach: 1000, placement: "rendezvous" },
};

const rows = Object.entries(SETUPS).flatMap(([name, setup]) => {
  const full = atRest(NODES, setup);
  /** @type {CatalogNode[]} */
  const lost = full.nodes.map((node) => (node.id === 2 ? { ...node, lost: true } : node));
  return Object.entries({
    "nothing changes": full,
    "one node joins": { ...full, nodes: nodesOf(NODES + 1, setup.site) },
    "one node is lost": { ...full, nodes: lost },
    "three nodes grow to all": { ...atRest(3, setup), nodes: full.nodes },
  }).map(([change, catalog]) => [`${name}: ${change}`, ...measured(catalog)]);
});
console.log(table(["", "ms", "copied", "least", "off"], rows));

/** `/`: the cluster in a browser, as this node sees it. */
import { promisesOf } from "../../core/replications.ts";
import type { KeyspaceInfo, NodeInfo, NodeStatus, Obstacle } from "../../node/api.ts";
import { explainKeyspace } from "../../node/report/explain.ts";
import { escape, htmlPage } from "./html.ts";

/** The page loads itself again this often. */
const REFRESH_SECONDS = 5;

type Health = "green" | "amber" | "red";

/** `status`: with what the visitor may see. `scheme`: of the nodes' HTTP ports. */
export function statusPage(status: NodeStatus, scheme: "http" | "https"): string {
  const { name, nodes, keyspaces, version, cluster } = status;
  const [health, ...sentences] = healthOf(status);
  const own = nodes.find(({ id }) => id === status.id);
  const body = `<header><h1>Kvorum <small>${escape(version)}, seen from node ${escape(name)}</small></h1>
<p class="health ${health}">${sentences.map(escape).join("<br>")}</p></header>
<main>
<h2>Nodes</h2>
<div class="scroll"><table><tr><th>node<th>state<th>Redis and typed clients<th>HTTP<th>peers</tr>${nodes
    .map((node) => nodeRow(node, status, scheme))
    .join("")}</table></div>
<h2>Keyspaces</h2>
<div class="scroll"><table><tr><th>keyspace<th>replication<th>replicas<th>shards<th>guarantee</tr>${keyspaces
    .map((keyspace) => keyspaceRow(keyspace, nodes))
    .join("")}</table></div>
${own === undefined ? "" : firstSteps(own, scheme)}
<p class="links"><a href="/v1/docs">HTTP API</a> <a href="/v1/status">status as JSON</a> <a href="/v1/members">members</a> <a href="/metrics">metrics</a></p>
<p class="soft">${cluster === null ? "" : `Cluster ${escape(cluster)}. `}The manual is in the package: <code>node_modules/kvorum/README.md</code> and <code>docs/</code>.</p>
</main>`;
  const refresh = `<meta http-equiv="refresh" content="${REFRESH_SECONDS}">\n`;
  return htmlPage(`Kvorum: ${name}`, STYLE, body, refresh);
}

/** The worst comes first; one sentence for each thing that somebody should know. */
function healthOf({
  id,
  obstacle,
  nodes,
  keyspaces,
  storage,
  quarantine,
}: NodeStatus): readonly [Health, ...string[]] {
  const red: string[] = [];
  if (obstacle !== null) red.push(`This node cannot serve requests: ${sentenceOf(obstacle)}.`);
  for (const keyspace of keyspaces) {
    const stuck = keyspace.shardList.length - servedShards(keyspace, nodes);
    if (stuck > 0) red.push(`${stuck} of ${keyspace.shards} shards of ${keyspace.name} cannot be served.`);
  }
  const amber = nodes
    .filter((node) => node.id !== id && !node.up)
    .map((node) => `${node.name} is unreachable.`);
  if (storage.problem !== null && storage.problem !== obstacle?.reason)
    amber.push(`The storage of this node has a problem: ${storage.problem}`);
  if (storage.healing !== undefined) amber.push(`This node is restoring damaged data: ${storage.healing}`);
  for (const { keyspace, shard } of quarantine?.held ?? [])
    red.push(`Shard ${shard} of ${keyspace} has stopped before a quarantined write.`);
  for (const { state, request } of quarantine?.cases ?? [])
    if (state === "quarantined") amber.push(`A request is quarantined: ${request}`);
  if (red.length > 0) return ["red", ...red, ...amber];
  if (amber.length > 0) return ["amber", "All data can be read and written.", ...amber];
  return ["green", "Healthy: all nodes are up, and all data can be read and written."];
}

/** What is wrong with a disk is a sentence of its own; everything else is something to wait for. */
const sentenceOf = ({ problem, reason }: Obstacle): string =>
  problem === "disk-failed" || problem === "disk-full" ? reason : `it waits for ${reason}`;

/** Those that can be read and written now, as far as this node is connected to the others. */
function servedShards({ replication, quorum, shardList }: KeyspaceInfo, nodes: readonly NodeInfo[]): number {
  const up = new Set<number>(nodes.filter((node) => node.up).map(({ id }) => id));
  return shardList.filter(({ leader, replicas }) => {
    const present = replicas.filter((id) => up.has(id)).length;
    if (promisesOf(replication).leader)
      return present > replicas.length / 2 && leader !== null && up.has(leader);
    if (quorum === null) return present > 0;
    const { r, w, sloppy } = quorum;
    // Other nodes stand in for writes only.
    return present >= r && (sloppy ? up.size : present) >= w;
  }).length;
}

function nodeRow(node: NodeInfo, { id }: NodeStatus, scheme: string): string {
  const state = node.up || node.id === id ? `<b class="green">up</b>` : `<b class="red">unreachable</b>`;
  const http = escape(`${scheme}://${node.http}/`);
  return `<tr><td>${escape(node.name)}<td>${state}<td><code>${escape(node.resp)}</code><td><a href="${http}">${escape(node.http)}</a><td><code>${escape(node.peer)}</code></tr>`;
}

function keyspaceRow(keyspace: KeyspaceInfo, nodes: readonly NodeInfo[]): string {
  const { name, replication, replicas, shards } = keyspace;
  const served = servedShards(keyspace, nodes);
  const count = served === shards ? String(shards) : `<b class="red">${served} of ${shards}</b>`;
  const { text } = explainKeyspace(keyspace, null).acknowledged;
  const path = `/v1/keyspaces/${encodeURIComponent(name)}/explain`;
  return `<tr><td>${escape(name)}<td>${replication}<td>${replicas}<td>${count}<td>${escape(text)} <a href="${escape(path)}">all guarantees</a></tr>`;
}

function firstSteps({ resp, http }: NodeInfo, scheme: "http" | "https"): string {
  const [s, authority, flag] = scheme === "https" ? ["s", " --cacert ca.crt", " --ca ca.crt"] : ["", "", ""];
  const commands = [
    `redis-cli -u redis${s}://${resp}${authority}`,
    `curl${authority} http${s}://${http}/v1/keyspaces/default/keys`,
    `kvorum status --url http${s}://${http}${flag}`,
  ];
  return `<h2>Connect</h2>
<pre>${escape(commands.join("\n"))}</pre>
<p class="soft">TypeScript: <code>connect("${escape(`kvorum${s}://${resp}`)}", …)</code> from <code>kvorum/client</code>.</p>`;
}

const STYLE = `
main h2:first-child { margin-top: .4rem; }
th { text-align: left; color: var(--soft); font-weight: 500; font-size: .85rem; }
th, td { padding: .45rem 1rem .45rem 0; border-bottom: 1px solid var(--line); vertical-align: top; }
.health { padding: .7rem 1rem; border: 1px solid var(--line); border-left: 5px solid; border-radius: 6px; background: var(--panel); }
.green { color: var(--green); } .amber { color: var(--amber); } .red { color: var(--red); }
.links a { margin-right: 1.2rem; } .soft { color: var(--soft); }
`;

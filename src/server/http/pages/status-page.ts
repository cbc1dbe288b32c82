/** `/`: the cluster in a browser, as this node sees it. */
import type { KeyspaceInfo } from "../../../api/keyspaces.ts";
import type { NodeInfo, NodeStatus } from "../../../api/status.ts";
import { type Outage, outagesOf } from "../../../node/report/availability.ts";
import { ownView } from "../../../node/report/cluster-view.ts";
import { diagnose } from "../../../node/report/diagnosis.ts";
import { explainKeyspace } from "../../../node/report/explain.ts";
import { escape, htmlPage } from "./html.ts";

/** The page loads itself again this often. */
const REFRESH_SECONDS = 5;

const COLORS = { healthy: "green", degraded: "amber", unavailable: "red" };

/** `status`: with what the visitor may see. `scheme`: of the nodes' HTTP ports. */
export function statusPage(status: NodeStatus, scheme: "http" | "https"): string {
  const { name, nodes, keyspaces, version, cluster } = status;
  const view = ownView(status);
  const outages = outagesOf(view);
  const { health, summary, problems } = diagnose(view, { ignored: ["node-silent"] });
  const sentences = [summary, ...problems.map(({ text }) => text)];
  const own = nodes.find(({ id }) => id === status.id);
  const body = `<header><h1>Kvorum <small>${escape(version)}, seen from node ${escape(name)}</small></h1>
<p class="health ${COLORS[health]}">${sentences.map(escape).join("<br>")}</p></header>
<main>
<h2>Nodes</h2>
<div class="scroll"><table><tr><th>node<th>state<th>Redis and typed clients<th>HTTP<th>peers</tr>${nodes
    .map((node) => nodeRow(node, status, scheme))
    .join("")}</table></div>
<h2>Keyspaces</h2>
<div class="scroll"><table><tr><th>keyspace<th>replication<th>replicas<th>shards<th>guarantee</tr>${keyspaces
    .map((keyspace) => keyspaceRow(keyspace, outages))
    .join("")}</table></div>
${own === undefined ? "" : firstSteps(own, scheme)}
<p class="links"><a href="/v1/docs">HTTP API</a> <a href="/v1/status">status as JSON</a> <a href="/v1/members">members</a> <a href="/metrics">metrics</a></p>
<p class="soft">${cluster === null ? "" : `Cluster ${escape(cluster)}. `}The manual is in the package: <code>node_modules/kvorum/README.md</code> and <code>docs/</code>.</p>
</main>`;
  const refresh = `<meta http-equiv="refresh" content="${REFRESH_SECONDS}">\n`;
  return htmlPage(`Kvorum: ${name}`, STYLE, body, refresh);
}

function nodeRow(node: NodeInfo, { id }: NodeStatus, scheme: string): string {
  const state = node.up || node.id === id ? `<b class="green">up</b>` : `<b class="red">unreachable</b>`;
  const http = escape(`${scheme}://${node.http}/`);
  return `<tr><td>${escape(node.name)}<td>${state}<td><code>${escape(node.resp)}</code><td><a href="${http}">${escape(node.http)}</a><td><code>${escape(node.peer)}</code></tr>`;
}

function keyspaceRow(keyspace: KeyspaceInfo, outages: ReadonlyMap<number, Outage>): string {
  const { name, replication, replicas: wanted, shards, shardList } = keyspace;
  const served = shardList.filter(({ group, retired }) => !retired && !outages.has(group)).length;
  const count = served === shards ? String(shards) : `<b class="red">${served} of ${shards}</b>`;
  const {
    replicas: present,
    acknowledged: { text },
  } = explainKeyspace(keyspace, null);
  const replicas = present < wanted ? `${present} of ${wanted}` : wanted;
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
<p class="soft">TypeScript: <code>connect("${escape(`kvorum${s}://${resp}`)}", …)</code> from <code>kvorum-client</code>.</p>`;
}

const STYLE = `
main h2:first-child { margin-top: .4rem; }
th { text-align: left; color: var(--soft); font-weight: 500; font-size: .85rem; }
th, td { padding: .45rem 1rem .45rem 0; border-bottom: 1px solid var(--line); vertical-align: top; }
.health { padding: .7rem 1rem; border: 1px solid var(--line); border-left: 5px solid; border-radius: 6px; background: var(--panel); }
.green { color: var(--green); } .amber { color: var(--amber); } .red { color: var(--red); }
.links a { margin-right: 1.2rem; } .soft { color: var(--soft); }
`;

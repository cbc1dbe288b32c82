/**
 * The extra checks of `kvorum doctor` on a running cluster: conditions that work today but will cause trouble
 * later.
 */
import type { KeyspaceInfo } from "../../../api/keyspaces.ts";
import type { NodeInfo, NodeStatus } from "../../../api/status.ts";
import { SYSTEM_GROUP } from "../../../core/ids.ts";
import { promisesOf } from "../../../core/replication/replications.ts";
import { plural } from "../../../core/text/plural.ts";
import type { ClusterView } from "../../../node/report/cluster-view.ts";
import { type Problem, warning } from "../../../node/report/diagnosis.ts";
import { alike, listOf } from "../../../node/report/phrases.ts";
import { redundancyFindings, storesData } from "../../../node/report/redundancy.ts";
import type { PrefixReport } from "../../../server/http/admin/prefixes.ts";
import { messageOf } from "../../shared/failure.ts";
import { fetchMetrics } from "../../shared/remote/http-client.ts";
import { requestJson } from "../../shared/remote/http-request.ts";
import { authoritiesOf } from "../certs/deployed.ts";
import { queueProblems } from "./queue-checks.ts";

const TIMEOUT_MS = 10_000;

export async function checkCluster(view: ClusterView): Promise<Problem[]> {
  const { nodes, askedUrl } = view;
  const answering = nodes.filter(({ status }) => status !== null);
  const unchecked: Problem[] = [];
  const failed =
    (what: string) =>
    (error: unknown): [] => {
      unchecked.push(
        warning(
          "unchecked",
          `${what} could not be checked: ${messageOf(error)}`,
          "Try again where all nodes can be reached.",
        ),
      );
      return [];
    };
  const pages = await Promise.all(
    answering
      .filter(({ info, status }) => info.http !== "" || status?.certificateMilliseconds !== undefined)
      .map(({ info: { name, http }, status }) =>
        fetchMetrics(http).then(
          (metrics) => ({ name, metrics, hasTls: status?.certificateMilliseconds !== undefined }),
          failed(`The metrics of ${name}`),
        ),
      ),
  ).then((all) => all.flat());
  const trusting = pages
    .filter(({ hasTls }) => hasTls)
    .map(({ name, metrics }) => ({ name, trusted: authoritiesOf(metrics).trusted.join() }));
  const members = nodes.map(({ info }) => info);
  const diagnosed = new Set([...redundancyFindings(view)].map(({ keyspace }) => keyspace));
  return [
    ...authorityProblems(trusting),
    ...replicaProblems(
      (answering[0]?.status?.keyspaces ?? []).filter(({ name }) => !diagnosed.has(name)),
      members.filter(storesData),
    ),
    ...growthProblems(view),
    ...pages.flatMap(({ metrics }) => [...queueProblems(metrics)]),
    ...founderProblems(nodes.flatMap(({ status }) => status ?? [])),
    ...(await accessProblems(askedUrl, members).catch(failed("The users"))),
    ...(await prefixesAt(askedUrl).catch(failed("Hidden keys"))),
    ...unchecked,
  ];
}

function* authorityProblems(trusting: readonly { name: string; trusted: string }[]): Iterable<Problem> {
  const sides = alike(trusting, ({ trusted }) => trusted).map((same) => listOf(same.map(({ name }) => name)));
  if (sides.length > 1)
    yield warning(
      "authorities-differ",
      `The nodes trust different authorities: ${sides.join(" versus ")}`,
      "Give all the same ca.crt. `kvorum certs check` says which are behind.",
    );
}

const ADD_NODES = "Let further nodes join: `kvorum node add NAME` says how.";

/** What is wrong, and the advice for keyspaces of which `first` is the first. */
const RISKS = {
  "replicas-missing": ["have fewer replicas than were asked for", () => ADD_NODES],
  "one-replica": [
    "have one replica, and are lost with its disk",
    (first) => `Keep backups. ${toThree(first)}`,
  ],
  "two-replicas": ["have two replicas, and stop when either is down", (first) => toThree(first)],
  "one-zone": [
    "have most of their replicas in one zone",
    ({ name }) => `Put nodes into three zones, and run \`kvorum keyspace alter ${name} --survives zone\`.`,
  ],
} as const satisfies Record<string, readonly [string, (first: Placed) => string]>;

const toThree = ({ name, replicas }: Placed): string =>
  replicas >= 3 ? ADD_NODES : `With three nodes, run \`kvorum keyspace alter ${name} --replicas 3\`.`;

type Placed = Pick<KeyspaceInfo, "name" | "replication" | "replicas" | "shardList">;

export function replicaProblems(
  keyspaces: readonly Placed[],
  nodes: readonly Pick<NodeInfo, "id" | "zone" | "region">[],
): Problem[] {
  const zones = new Map(
    nodes.map(({ id, zone, region = "" }) => [id, zone === undefined ? `node ${id}` : `${region}/${zone}`]),
  );
  const riskOf = ({ replication, replicas, shardList }: Placed): keyof typeof RISKS | null => {
    const { external, merges, views } = promisesOf(replication);
    if (external === true) return null;
    if (replicas === 1 || nodes.length === 1) return "one-replica";
    if (shardList.some((shard) => shard.replicas.length < replicas)) return "replicas-missing";
    const needsBoth = views !== true || nodes.length === 2 || shardList[0]?.inSync?.minimum === 2;
    if (replicas === 2 && merges !== true && needsBoth) return "two-replicas";
    const together = shardList.flatMap((shard) =>
      alike(shard.replicas, (id) => zones.get(id) ?? `node ${id}`),
    );
    return together.some(({ length }) => 2 * length > replicas) ? "one-zone" : null;
  };
  return (Object.keys(RISKS) as (keyof typeof RISKS)[]).flatMap((code) => {
    const [what, advice] = RISKS[code];
    const found = keyspaces.filter((keyspace) => riskOf(keyspace) === code);
    const names = listOf(found.map(({ name }) => name));
    return found.length === 0 ? [] : warning(code, `Shards of ${names} ${what}`, advice(found[0]!));
  });
}

/** The catalog names a replica long before its shard can lose another one. */
export function* growthProblems({ nodes, shards }: ClusterView): Iterable<Problem> {
  const statuses = nodes.flatMap(({ status }) => status ?? []);
  const ids = new Map(statuses.map(({ name, id }) => [name, id!]));
  const reports = new Map(
    alike(
      statuses.flatMap(({ replicas }) => replicas),
      ({ group }) => String(group),
    ).map((same) => [Number(same[0].group), same]),
  );
  const joining = shards.filter(({ group, merging, replicas, standby }) =>
    reports
      .get(group)
      ?.some(
        ({ voters, outgoing }) =>
          outgoing !== undefined ||
          (group !== SYSTEM_GROUP &&
            replicas.some(
              ({ node, role }) =>
                ids.has(node) &&
                (role === "unreachable" ||
                  (!merging && !standby?.includes(node) && !voters.includes(ids.get(node)!))),
            )),
      ),
  );
  if (joining.length > 0)
    yield warning(
      "replicas-joining",
      `Some replicas of ${listOf([...new Set(joining.map(({ keyspace }) => keyspace))])} do not count yet`,
      "Stop no node until they have caught up.",
    );
  const storing = nodes.filter(({ info }) => info.mesh !== "proxy");
  if (storing.length >= 3 && reports.get(SYSTEM_GROUP)?.some(({ voters }) => voters.length < 3) === true)
    yield warning(
      "few-voters",
      "The system group has fewer than three voters, and stops when one is down",
      "If nodes have just joined, wait. Otherwise put nodes into three zones.",
    );
}

export const founderProblems = (statuses: readonly NodeStatus[]): Problem[] =>
  statuses
    .filter(({ loneFounder, development }) => loneFounder === true && development !== true)
    .map(({ name, cluster }) =>
      warning(
        "lone-founder",
        `${name} would found a second cluster if it lost its disk while the others are out of reach`,
        `Add \`--cluster-id ${cluster!}\` to its options, and restart it.`,
      ),
    );

async function prefixesAt(url: string): Promise<Problem[]> {
  const { status, body } = await requestJson("GET", `${url}/v1/prefixes`, TIMEOUT_MS);
  // Only administrators may ask, and an outage is a finding of its own.
  return status === 200 ? [...prefixProblems(body as PrefixReport)] : [];
}

function* prefixProblems({ hidden }: PrefixReport): Iterable<Problem> {
  for (const { keyspace, keys, examples } of hidden)
    yield warning(
      "hidden-keys",
      `The keyspace ${keyspace} hides ${plural(keys, "key")} of default, such as ${listOf(examples)}`,
      `Move them there with \`kvorum keyspace take-over ${keyspace}\`. ` +
        "Where both have a key, the keyspace keeps its own.",
    );
}

async function accessProblems(url: string, nodes: readonly NodeInfo[]): Promise<Problem[]> {
  // A refusal shows that there are users.
  const { body } = await requestJson("GET", `${url}/v1/users`, TIMEOUT_MS);
  const problems: Problem[] = [];
  if (Array.isArray(body) && body.length === 0)
    problems.push(
      warning(
        "no-users",
        "There are no users: whoever reaches a port may do everything",
        "Beyond development, make an administrator: see `kvorum user --help`.",
      ),
    );
  if (url.startsWith("http:") && nodes.some(({ http }) => !/^(127\.|localhost:|\[::1\]|$)/.test(http)))
    problems.push(
      warning(
        "no-tls",
        "Data and passwords cross the network unencrypted",
        "Give the nodes certificates: see `kvorum certs --help`.",
      ),
    );
  return problems;
}

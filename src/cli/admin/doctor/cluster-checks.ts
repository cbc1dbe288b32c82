/**
 * The extra checks of `kvorum doctor` on a running cluster: conditions that work today but will cause trouble
 * later.
 */
import type { IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { TLSSocket } from "node:tls";
import type { KeyspaceInfo } from "../../../api/keyspaces.ts";
import type { NodeInfo, NodeStatus } from "../../../api/status.ts";
import { SYSTEM_GROUP } from "../../../core/ids.ts";
import { promisesOf } from "../../../core/replication/replications.ts";
import type { ClusterView } from "../../../node/report/cluster-view.ts";
import { type Problem, warning } from "../../../node/report/diagnosis.ts";
import { alike, listOf } from "../../../node/report/phrases.ts";
import { redundancyFindings, storesData } from "../../../node/report/redundancy.ts";
import { isRenewalDue, lowDisk, runningOut } from "../../../node/report/running-out.ts";
import type { PrefixReport } from "../../../server/http/admin/prefixes.ts";
import type { CertificateEnds } from "../../../server/security/authorities.ts";
import { messageOf } from "../../shared/failure.ts";
import { urlOfHost } from "../../shared/remote/http-client.ts";
import { requestJson, requestWith } from "../../shared/remote/http-request.ts";
import { duration, plural } from "../../shared/text/units.ts";
import { authoritiesOf } from "../certs/deployed.ts";

const TIMEOUT_MS = 10_000;
const MAX_SKEW_MS = 1000;

/** The result of one metrics request to a node. */
export interface Probe {
  readonly name: string;
  /** Bounds of how far its clock is ahead of ours: a slow answer widens them, and so raises no alarm. */
  readonly ahead: readonly [least: number, most: number];
  /** Null without TLS. */
  readonly ends: CertificateEnds | null;
  /** Null: this user may not read them. */
  readonly metrics: string | null;
}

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
  const probes = await Promise.all(
    answering.map(({ info }) => probe(info).catch(failed(`Clock, certificate and disk of ${info.name}`))),
  );
  const members = nodes.map(({ info }) => info);
  const diagnosed = new Set([...redundancyFindings(view)].map(({ keyspace }) => keyspace));
  // Nodes before 1.0.0 report neither their certificates nor their disks, so the probes still look at both.
  const reported = new Set<string>(
    runningOut(nodes.flatMap(({ status }) => status ?? [])).map(({ code }) => code),
  );
  return [
    // Nodes that compare their clocks themselves have said so more exactly.
    ...[...probeProblems(probes.flat(), Date.now())].filter(
      ({ code }) =>
        !reported.has(code) &&
        (code !== "clock-skew" || answering.some(({ status }) => status?.clock === undefined)),
    ),
    ...replicaProblems(
      (answering[0]?.status?.keyspaces ?? []).filter(({ name }) => !diagnosed.has(name)),
      members.filter(storesData),
    ),
    ...growthProblems(view),
    ...founderProblems(nodes.flatMap(({ status }) => status ?? [])),
    ...(await accessProblems(askedUrl, members).catch(failed("The users"))),
    ...(await prefixesAt(askedUrl).catch(failed("Hidden keys"))),
    ...unchecked,
  ];
}

function probe({ name, http }: NodeInfo): Promise<Probe> {
  const sent = Date.now();
  const read = async (response: IncomingMessage): Promise<Probe> => {
    const { socket, headers, statusCode } = response;
    const own = socket instanceof TLSSocket ? socket.getPeerCertificate(true) : null;
    const ends = own && {
      cert: Date.parse(own.valid_to),
      ca: own.issuerCertificate ? Date.parse(own.issuerCertificate.valid_to) : Infinity,
      lifetime: Date.parse(own.valid_to) - Date.parse(own.valid_from),
    };
    // The header has whole seconds.
    const date = Date.parse(headers.date ?? "");
    const ahead = [date - Date.now(), date + 1000 - sent] as const;
    const body = await text(response);
    return { name, ahead, ends, metrics: statusCode === 200 ? body : null };
  };
  return requestWith(read, "GET", `${urlOfHost(http)}/metrics`, TIMEOUT_MS);
}

export function* probeProblems(probes: readonly Probe[], now: number): Iterable<Problem> {
  const [fast] = probes.toSorted((a, b) => b.ahead[0] - a.ahead[0]);
  const [slow] = probes.toSorted((a, b) => a.ahead[1] - b.ahead[1]);
  if (fast !== undefined && slow !== undefined && fast.ahead[0] - slow.ahead[1] > MAX_SKEW_MS)
    yield warning(
      "clock-skew",
      `The clock of ${fast.name} is at least ${duration(fast.ahead[0] - slow.ahead[1])} ahead of that of ${slow.name}`,
      "Run NTP on all machines: expiry, the leases of locks and the order of merging writes depend on it.",
    );
  for (const { name, ends, metrics } of probes) {
    const due =
      ends && (["cert", "ca"] as const).find((file) => isRenewalDue(file, ends[file] - now, ends.lifetime));
    if (ends && due)
      yield warning(
        "certificate-expiring",
        `The certificate of ${name}, or its authority, expires in ${duration(ends[due] - now)}`,
        "Make a new one with `kvorum certs issue`, and replace the files: the node reloads them. For a new authority, see `kvorum certs rotate --help`.",
      );
    const gauge = (metric: string): number =>
      Number(new RegExp(`^kvorum_${metric} (.+)$`, "m").exec(metrics ?? "")?.[1]);
    yield* diskProblems(name, gauge("disk_free_bytes"), gauge("disk_used_bytes"));
  }
  const trusting = probes
    .map(({ name, metrics }) => ({ name, trusted: authoritiesOf(metrics ?? "").trusted.join() }))
    .filter(({ trusted }) => trusted !== "");
  const sides = alike(trusting, ({ trusted }) => trusted).map((same) => listOf(same.map(({ name }) => name)));
  if (sides.length > 1)
    yield warning(
      "authorities-differ",
      `The nodes trust different authorities: ${sides.join(" versus ")}`,
      "Give all the same ca.crt. `kvorum certs check` says which are behind.",
    );
  const closed = probes.filter(({ metrics }) => metrics === null).map(({ name }) => name);
  if (closed.length > 0)
    yield warning(
      "unchecked",
      `The disks of ${listOf(closed)} could not be checked`,
      "Log in as a user with the grant `read:_cluster`.",
    );
}

export const diskProblems = (owner: string, free: number, used: number): Problem[] =>
  lowDisk(owner, free, used).map(({ code, text: words, advice }) => warning(code, words, advice));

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
  replicas >= 3
    ? ADD_NODES
    : `With three upgraded nodes, run \`kvorum keyspace alter ${name} --replicas 3\`.`;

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
  // Older nodes cannot tell, only administrators may ask, and an outage is a finding of its own.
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

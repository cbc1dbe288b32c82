/** Detects options that are valid individually but conflict with each other. */
import { missingTls } from "../../node/cluster/safeguards.ts";
import { machineOf } from "./machine.ts";
import { isLoopback } from "./notation.ts";
import { planProblems } from "./process-plan.ts";
import type { ServerOptions, Contradiction } from "./schema.ts";

/** Returns the conflicts between options; empty if there are none. */
export function contradictions(options: ServerOptions): readonly Contradiction[] {
  const found: Contradiction[] = [];
  const { host: listen, advertiseHost, raft } = options;

  const { cert, key, ca } = options.tls;
  const missing = Object.entries({ cert, key, ca }).filter(([, value]) => value === null);
  if (missing.length > 0 && missing.length < 3) {
    found.push({
      options: ["tls.cert", "tls.key", "tls.ca"],
      problem: `TLS needs three files, and ${missing.map(([name]) => `tls.${name}`).join(" and ")} is missing`,
      advice:
        "give all of tls.cert, tls.key and tls.ca; `kvorum certs dev` makes them for this machine, `kvorum certs issue` for several",
    });
  }
  if (!isLoopback(listen) && !options.insecure && missing.length === 3) {
    found.push({
      options: ["host", "insecure"],
      problem: `host "${listen}" can be reached from other machines, and without TLS anyone in between could read and write everything`,
      advice:
        "give tls.cert, tls.key and tls.ca (`kvorum certs issue` makes them for all nodes), or keep host on 127.0.0.1, or set insecure: true (--insecure) if the network itself is protected",
    });
  }
  const { lacksTls, hasOthers } = machineOf(options);
  if (isLoopback(listen) && lacksTls && hasOthers && options.adminPasswordFile !== null) {
    const { message: problem, hint: advice } = missingTls();
    found.push({ options: ["adminPasswordFile", "tls.cert", "insecure"], problem, advice });
  }
  if ((listen === "0.0.0.0" || listen === "::") && advertiseHost === null) {
    found.push({
      options: ["advertiseHost"],
      problem: `host "${listen}" means every interface, and nobody can connect to that`,
      advice: "say under which name or address others reach this node: advertiseHost (--advertise-host)",
    });
  }
  const { respPort, httpPort, peerPort, clusterPort } = options;
  const given = { respPort, httpPort, peerPort, ...(clusterPort === null ? {} : { clusterPort }) };
  const ports = Object.values(given).filter((value) => value !== 0);
  if (new Set(ports).size !== ports.length) {
    const named = Object.entries(given).map(([name, value]) => `${name} ${value}`);
    found.push({
      options: Object.keys(given),
      problem: `${named.slice(0, -1).join(", ")} and ${named.at(-1)} are not all different`,
      advice: "give each of them a different port",
    });
  }
  if (options.initial.length > 0 && options.join.length > 0) {
    found.push({
      options: ["initial", "join"],
      problem: "a node either founds a new cluster or joins an existing one",
      advice: "keep one of initial and join",
    });
  }
  found.push(...planProblems(options));
  found.push(...etcdContradictions(options));
  const names = options.initial.map((member) => member.name);
  if (new Set(names).size !== names.length) {
    found.push({
      options: ["initial"],
      problem: `initial names a node twice: ${names.join(", ")}`,
      advice: "name every founding node once",
    });
  }
  const isPod = options.kubernetes.statefulSet !== null;
  if (isPod && (options.kubernetes.credentials === null || names.length === 0 || options.processes > 1)) {
    found.push({
      options: ["kubernetes.statefulSet", "kubernetes.credentials", "initial", "processes"],
      problem: "a pod of a StatefulSet runs one node, and needs credentials and the list of founders",
      advice: "set kubernetes.credentials and initial, and leave processes at 1",
    });
  }
  if (names.length > 0 && !names.includes(options.name) && !isPod) {
    found.push({
      options: ["initial", "name"],
      problem: `initial lists ${names.join(", ")}, but not this node, ${options.name}`,
      advice: "add this node to initial, or correct its name, or use join to enter an existing cluster",
    });
  }
  if (raft.electionTimeoutMin > raft.electionTimeoutMax) {
    found.push({
      options: ["raft.electionTimeoutMin", "raft.electionTimeoutMax"],
      problem: `raft.electionTimeoutMin ${raft.electionTimeoutMin} ms is over raft.electionTimeoutMax ${raft.electionTimeoutMax} ms`,
      advice: "make the minimum smaller than the maximum",
    });
  }
  if (raft.heartbeatInterval * 2 > raft.electionTimeoutMin) {
    found.push({
      options: ["raft.heartbeatInterval", "raft.electionTimeoutMin"],
      problem: `raft.heartbeatInterval ${raft.heartbeatInterval} ms is over half of raft.electionTimeoutMin ${raft.electionTimeoutMin} ms: one late heartbeat would cost the leader its place`,
      advice: "lower raft.heartbeatInterval or raise raft.electionTimeoutMin",
    });
  }
  const { storage, limits: max, membership } = options;
  if (membership.directTimeout * 2 >= membership.period) {
    found.push({
      options: ["membership.directTimeout", "membership.period"],
      problem: `membership.directTimeout ${membership.directTimeout} ms is not below half of membership.period ${membership.period} ms: others would have no time to probe as well`,
      advice: "lower membership.directTimeout or raise membership.period",
    });
  }
  if (storage.compactForcedAtBytes < storage.compactAtBytes) {
    found.push({
      options: ["storage.compactAtBytes", "storage.compactForcedAtBytes"],
      problem: `storage.compactForcedAtBytes ${storage.compactForcedAtBytes} is below storage.compactAtBytes ${storage.compactAtBytes}`,
      advice: "forcing comes after asking: make it the larger one",
    });
  }
  if (storage.logRetainBytes < 2 * storage.logSegmentBytes) {
    found.push({
      options: ["storage.logRetainBytes", "storage.logSegmentBytes"],
      problem: `storage.logRetainBytes ${storage.logRetainBytes} does not hold two segments of ${storage.logSegmentBytes} bytes`,
      advice: "raise storage.logRetainBytes or lower storage.logSegmentBytes",
    });
  }
  if (max.maxPipelinedBytes > max.maxBufferedBytes) {
    found.push({
      options: ["limits.maxPipelinedBytes", "limits.maxBufferedBytes"],
      problem: `limits.maxPipelinedBytes ${max.maxPipelinedBytes} of one client is over limits.maxBufferedBytes ${max.maxBufferedBytes} of all together`,
      advice: "lower the first or raise the second",
    });
  }
  return found;
}

const ETCD_PAIRS = [
  ["cert", "key"],
  ["user", "passwordFile"],
] as const;

function* etcdContradictions({ etcd, insecure }: ServerOptions): Iterable<Contradiction> {
  for (const [one, other] of ETCD_PAIRS)
    if ((etcd[one] === null) !== (etcd[other] === null))
      yield {
        options: [`etcd.${one}`, `etcd.${other}`],
        problem: `only one of etcd.${one} and etcd.${other} is given`,
        advice: "give both or neither",
      };
  const plain = etcd.endpoints.filter((url) => url.startsWith("http:"));
  if (plain.length > 0 && (etcd.ca ?? etcd.cert) !== null)
    yield {
      options: ["etcd.endpoints", "etcd.ca", "etcd.cert"],
      problem: `there are certificates for etcd, and ${plain[0]} would not use them`,
      advice: "write the endpoints with https://",
    };
  const remote = plain.find((url) => !isLoopback(new URL(url).hostname.replace(/^\[|\]$/g, "")));
  if (remote !== undefined && !insecure)
    yield {
      options: ["etcd.endpoints", "insecure"],
      problem: `data and passwords would travel to ${remote} unencrypted`,
      advice: "use https://, or set insecure: true (--insecure) if the network itself is protected",
    };
}

/**
 * Nodes in containers advertise names that do not resolve on their host, where they are reached through ports that are
 * published on loopback. The command line then asks each address that its user has named which node is behind it.
 */
import dns from "node:dns/promises";
import type { NodeStatus } from "../../../api/status.ts";
import type { Address } from "../../../core/world.ts";
import { formatAddress, isLoopback, parseAddress } from "../../../server/options/notation.ts";
import { refuseRespPort } from "./endpoint-probe.ts";
import { requestJson } from "./http-request.ts";
import { remote } from "./login.ts";
import { openConnection, statusOver } from "./resp-connection.ts";

type PortKind = "resp" | "http";

const TIMEOUT_MS = 10_000;

/** Where this machine reaches an address that a node advertises. */
export const reachable = (advertised: string): string =>
  remote().ports?.published.get(advertised) ?? advertised;

/** Teaches `reachable` the nodes of the cluster that `status` is from, if that node's own name does not resolve. */
export async function findPublishedPorts(status: NodeStatus): Promise<void> {
  const { ports } = remote();
  if (ports === undefined) return;
  const { named, published } = ports;
  const known = new Set(published.values());
  const unknown = named.filter((address) => isLoopback(address.host) && !known.has(formatAddress(address)));
  const own = parseAddress(advertisedBy(status, "http") || advertisedBy(status, "resp"));
  if (unknown.length === 0 || own === null || (await dns.lookup(own.host).then(Boolean, () => false))) return;
  const found = await Promise.all(unknown.map((address) => portsAt(address, status.cluster)));
  for (const [advertised, address] of found.flat()) published.set(advertised, formatAddress(address));
}

/** The node's other port is looked for at the same distance as in its container, and counts if the same node answers. */
async function portsAt(address: Address, cluster: NodeStatus["cluster"]): Promise<[string, Address][]> {
  const overHttp = await statusAt(address, "http");
  const status = overHttp ?? (await statusAt(address, "resp"));
  if (status?.cluster !== cluster) return [];
  const [kind, otherKind]: [PortKind, PortKind] = overHttp === null ? ["resp", "http"] : ["http", "resp"];
  const [own, other] = [advertisedBy(status, kind), advertisedBy(status, otherKind)];
  const [from, to] = [parseAddress(own), parseAddress(other)];
  if (from === null) return [];
  const found: [string, Address][] = [[own, address]];
  if (to === null) return found;
  const beside = { host: address.host, port: address.port + to.port - from.port };
  const there = await statusAt(beside, otherKind);
  return there?.cluster === cluster && there.id === status.id ? [...found, [other, beside]] : found;
}

const advertisedBy = (status: NodeStatus, kind: PortKind): string =>
  status.nodes.find(({ id }) => id === status.id)?.[kind] ?? "";

/** Null if no node answers there in that protocol. A command that needs the node then reports its advertised address. */
async function statusAt(address: Address, kind: PortKind): Promise<NodeStatus | null> {
  try {
    if (kind === "resp") {
      const connection = await openConnection(address, TIMEOUT_MS);
      return await statusOver(connection).finally(() => connection.close());
    }
    await refuseRespPort(address, TIMEOUT_MS);
    const url = `${remote().encrypted ? "https" : "http"}://${formatAddress(address)}/v1/status`;
    const { ok, body } = await requestJson("GET", url, TIMEOUT_MS);
    return ok ? (body as NodeStatus) : null;
  } catch {
    return null;
  }
}

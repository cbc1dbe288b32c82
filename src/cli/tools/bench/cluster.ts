/** Discovers the cluster under test: its nodes and its keyspace. */
import type { NodeInfo } from "../../../api/status.ts";
import { type Replication, isMerging } from "../../../core/replication/replications.ts";
import { Failure } from "../../../core/reply.ts";
import type { Address } from "../../../core/world.ts";
import { formatAddress, parseAddress } from "../../../server/options/notation.ts";
import { CliError, usage } from "../../shared/failure.ts";
import type { Environment } from "../../shared/input/environment.ts";
import { fetchStatus, nodeUrls, reachNode, urlOfHost } from "../../shared/remote/http-client.ts";
import { reachable } from "../../shared/remote/published-ports.ts";
import { connectFirst } from "../../shared/remote/resp-client.ts";
import { targetsOf } from "../../shared/remote/target.ts";
import { nearest } from "../../shared/text/suggest.ts";
import type { BenchSettings } from "./generator/settings.ts";
import type { NodeVersion } from "./generator/summary.ts";

export interface LoadedCluster {
  readonly nodes: readonly NodeVersion[];
  /** Where connections go, in turn. */
  readonly addresses: readonly Address[];
  /** Null if unknown, because only RESP ports were given. */
  readonly replication: Replication | null;
}

/** Asks a node over HTTP about all of them. */
export async function clusterAt(
  url: string | undefined,
  env: Environment,
  settings: BenchSettings,
): Promise<LoadedCluster> {
  const { status } = await reachNode(nodeUrls(url, env), settings.keyspace);
  const keyspace = status.keyspaces.find(({ name }) => name === settings.keyspace);
  if (keyspace === undefined) {
    const names = status.keyspaces.map(({ name }) => name);
    const near = nearest(settings.keyspace, names);
    throw new CliError(
      `there is no keyspace "${settings.keyspace}", only ${names.join(", ")}`,
      `${near === null ? "" : `Did you mean ${near}? `}Create it with \`kvorum keyspace create ${settings.keyspace}\`.`,
    );
  }
  if (settings.consistency !== null && isMerging(keyspace.replication))
    throw usage(
      `"${keyspace.name}" is replicated by ${keyspace.replication}, whose reads have no other consistency to choose`,
      "Leave --consistency out.",
    );
  const up = status.nodes.filter(({ up: isUp, id }) => isUp || id === status.id);
  return {
    nodes: await Promise.all(up.map(versionOf)),
    addresses: up.map(({ resp }) => parseAddress(reachable(resp))).filter((address) => address !== null),
    replication: keyspace.replication,
  };
}

async function versionOf({ name, http, resp }: NodeInfo): Promise<NodeVersion> {
  // Include a node that does not answer now: the client copes without it.
  const status = await fetchStatus(urlOfHost(http)).catch(() => null);
  return { name, address: resp, version: status === null ? null : `kvorum ${status.version}` };
}

/** Kvorum's RESP ports, or those of any other server that speaks it. */
export async function serversAt(addresses: readonly Address[]): Promise<LoadedCluster> {
  const nodes: NodeVersion[] = [];
  for (const address of addresses) {
    const connection = await connectFirst([address]).catch((error: unknown) => {
      if (!(error instanceof CliError)) throw error;
      throw new CliError(
        error.message,
        "Start a cluster with `kvorum dev`, or name running nodes with --resp.",
        error.exitCode,
      );
    });
    const reply = await connection.call([Buffer.from("INFO"), Buffer.from("server")]);
    connection.close();
    if (reply instanceof Failure && /^(NOAUTH|NOPERM)/.test(reply.message))
      throw new CliError(
        `${formatAddress(address)}: ${reply.message}`,
        "Log in with --user NAME --password-file FILE (KVORUM_USER, KVORUM_PASSWORD_FILE).",
      );
    const info = reply instanceof Uint8Array ? Buffer.from(reply).toString() : "";
    nodes.push({ name: formatAddress(address), address: formatAddress(address), version: versionIn(info) });
  }
  return { nodes, addresses, replication: null };
}

function versionIn(info: string): string | null {
  const match = /^(kvorum|redis)_version:(.+?)\r?$/m.exec(info);
  return match === null ? null : `${match[1]!} ${match[2]!}`;
}

export function respTargets(flag: string): readonly Address[] {
  return targetsOf({ text: flag, source: "--resp" });
}

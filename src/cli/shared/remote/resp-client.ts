/** Resolves the options that name a cluster to a RESP connection. */
import type { NodeStatus } from "../../../api/status.ts";
import type { Address } from "../../../core/world.ts";
import { formatAddress, parseAddress } from "../../../server/options/notation.ts";
import { CliError, EXIT } from "../failure.ts";
import type { Environment } from "../input/environment.ts";
import { type Finding, noNodeAnswers, whatIsThere, NotReady, whyUnreachable } from "./endpoint-probe.ts";
import { fetchStatus, urlOfHost, notJoined } from "./http-client.ts";
import { findPublishedPorts, reachable } from "./published-ports.ts";
import { openConnection, type RespConnection, statusOver } from "./resp-connection.ts";
import { namedCluster, targetsOf } from "./target.ts";

/** The nodes to talk to: `--address`, else KVORUM_ADDRESS or KVORUM_URL, else those of `kvorum dev`. */
export function respAddresses(flag: string | undefined, env: Environment): readonly Address[] {
  const named = namedCluster({ address: flag }, env, "address");
  if (named !== null) return targetsOf(named);
  return [7410, 7420, 7430].map((port) => ({ host: "127.0.0.1", port }));
}

/** Connects to the first node that lets us. */
export async function connectFirst(
  addresses: readonly Address[],
  replyTimeoutMs?: number,
): Promise<RespConnection> {
  const findings: [string, Finding][] = [];
  for (const address of addresses) {
    try {
      return await openConnection(address, replyTimeoutMs);
    } catch (error) {
      if (error instanceof CliError) throw error;
      let finding = await whatIsThere(error, address);
      try {
        if (finding.listener === "http") return await connectBeside(address, replyTimeoutMs);
      } catch (refusal) {
        if (!(refusal instanceof NotReady)) throw refusal;
        finding = await whatIsThere(refusal, address);
      }
      findings.push([formatAddress(address), finding]);
    }
  }
  throw noNodeAnswers(findings, "--address");
}

/** Connects to a node's RESP port, given its HTTP address. */
async function connectBeside(http: Address, replyTimeoutMs: number | undefined): Promise<RespConnection> {
  const where = formatAddress(http);
  const elsewhere = (why: string) =>
    new CliError(
      `${where} is an HTTP port, and ${why}`,
      "Name the port for Redis clients with --address (KVORUM_ADDRESS).",
      EXIT.unreachable,
    );
  let status: NodeStatus;
  try {
    status = await fetchStatus(urlOfHost(where));
  } catch (error) {
    if (error instanceof CliError || error instanceof NotReady) throw error;
    const isSlow = error instanceof Error && error.name === "TimeoutError";
    throw isSlow ? new NotReady(whyUnreachable(error)) : elsewhere("no Kvorum answers there");
  }
  if (status.nodes.length === 0) throw notJoined(status);
  await findPublishedPorts(status);
  const resp = parseAddress(reachable(status.nodes.find(({ id }) => id === status.id)?.resp ?? ""));
  if (resp === null) throw elsewhere("its node has no port for Redis clients");
  let connection: RespConnection;
  try {
    connection = await openConnection(resp, replyTimeoutMs);
  } catch (error) {
    if (error instanceof CliError || error instanceof NotReady) throw error;
    const { why } = await whatIsThere(error, resp);
    throw elsewhere(`the node's port for Redis clients, ${formatAddress(resp)}, does not answer (${why})`);
  }
  // Behind forwarded ports, a node's advertised address may lead to another cluster.
  if ((await statusOver(connection))?.cluster === status.cluster) return connection;
  connection.close();
  throw elsewhere(`${formatAddress(resp)}, which its node names for Redis clients, is not of that cluster`);
}

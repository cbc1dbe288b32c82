/**
 * Connects a transfer to a cluster through any of its nodes, including those not named on the command line.
 */
import type { Address } from "../../core/world.ts";
import type { NodeStatus } from "../../api/status.ts";
import { formatAddress, parseAddress } from "../../server/options/notation.ts";
import { CliError, messageOf } from "../failure.ts";
import { countKeys, urlOfHost } from "../remote/http-client.ts";
import { openConnection, type RespConnection, statusOver } from "../remote/resp-connection.ts";
import { connectFirst } from "../remote/resp-client.ts";
import { Link, textOf } from "./link.ts";
import type { Report } from "./report.ts";
import { REPLY_TIMEOUT_MS, type Server } from "./server.ts";

export async function openCluster(given: readonly Address[], report: Report): Promise<Server> {
  const openGiven = (): Promise<RespConnection> => connectFirst(given, REPLY_TIMEOUT_MS);
  let open = openGiven;
  const link = new Link("Kvorum", () => open(), report);
  await link.connect();
  const status = JSON.parse(textOf(await link.call("KVORUM", "STATUS"))) as NodeStatus;
  const others = status.nodes.flatMap(({ id, resp }) =>
    id === status.id ? [] : (parseAddress(resp ?? "") ?? []),
  );
  const ways = [...others.map((address) => () => openConnection(address, REPLY_TIMEOUT_MS)), openGiven];
  let turn = 0;
  open = async () => {
    const way = ways[turn++ % ways.length]!;
    const connection = await way().catch((error: unknown) => {
      // Only a `CliError` ends the attempts, and a node that is starting refuses logins too.
      const lasts = way === openGiven && error instanceof CliError && error.message.includes("WRONGPASS");
      throw lasts ? error : new Error(messageOf(error));
    });
    // Behind forwarded ports, a node's advertised address may lead to another cluster.
    if ((await statusOver(connection))?.cluster === status.cluster) return connection;
    connection.close();
    throw new Error(`${formatAddress(connection.address)} is not of the same cluster`);
  };
  const keyspaces = new Map(status.keyspaces.map((keyspace) => [keyspace.name, keyspace]));
  const http = status.nodes.find(({ id }) => id === status.id)?.http ?? "";
  return {
    link,
    version: 700,
    fieldsExpire: false,
    identity: `cluster ${status.cluster}`,
    keyspaces,
    db: 0,
    ...(http !== "" && { countKeys: (keyspace: string) => countKeys(urlOfHost(http), keyspace) }),
  };
}

/**
 * Connects a transfer to a cluster through any of its nodes, including those not named on the command line.
 */
import type { KeyspaceInfo } from "../../../api/keyspaces.ts";
import type { NodeStatus } from "../../../api/status.ts";
import { databaseOfKeyspace, isDatabase, keyspaceOfDatabase } from "../../../core/keys/databases.ts";
import { Failure } from "../../../core/reply.ts";
import type { Address } from "../../../core/world.ts";
import { formatAddress, parseAddress } from "../../../server/options/notation.ts";
import { CliError, messageOf } from "../../shared/failure.ts";
import { countKeys, urlOfHost } from "../../shared/remote/http-client.ts";
import { atFloor, refuseOldRelease } from "../../shared/remote/floor.ts";
import { findPublishedPorts, reachable } from "../../shared/remote/published-ports.ts";
import { connectFirst } from "../../shared/remote/resp-client.ts";
import { openConnection, type RespConnection, statusOver } from "../../shared/remote/resp-connection.ts";
import { PipelineSender, textOf } from "./link.ts";
import type { TransferReport } from "./report.ts";
import { REPLY_TIMEOUT_MS, type Server } from "./server.ts";

async function selected(connection: RespConnection, db: number): Promise<RespConnection> {
  const [reply] = db === 0 ? [] : await connection.callAll([["SELECT", db]]);
  if (!(reply instanceof Failure)) return connection;
  connection.close();
  throw new CliError(
    `Kvorum refuses database ${db}: ${reply.message}`,
    "Name the node's plain port for Redis clients, not the one for cluster clients.",
  );
}

/** As `keyspaceOf` needs them. A database that does not exist yet will be like `default`. */
function keyspacesOf(all: readonly KeyspaceInfo[], db: number): ReadonlyMap<string, KeyspaceInfo> {
  const byName = new Map(all.map((keyspace) => [keyspace.name, keyspace]));
  if (db === 0) return new Map([...byName].filter(([name]) => !isDatabase(name)));
  const name = keyspaceOfDatabase(db);
  const like = byName.get(name) ?? byName.get("default");
  return new Map(like === undefined ? [] : ["default", name].map((each) => [each, { ...like, name }]));
}

/** If the result lacks `keyspace`, that does not exist. */
export async function openCluster(
  given: readonly Address[],
  db: number,
  report: TransferReport,
  keyspace?: string,
): Promise<Server> {
  const openGiven = (): Promise<RespConnection> => connectFirst(given, REPLY_TIMEOUT_MS);
  let open = openGiven;
  const link = new PipelineSender("Kvorum", async () => selected(await open(), db), report);
  await link.connect();
  const askStatus = async (): Promise<NodeStatus> =>
    refuseOldRelease(JSON.parse(textOf(await link.call("KVORUM", "STATUS"))) as NodeStatus);
  let status = await atFloor(askStatus);
  if (keyspace !== undefined && status.keyspaces.every(({ name }) => name !== keyspace)) {
    // A read waits until the node has learned of its key's keyspace.
    await link.call("EXISTS", `${keyspace}:`);
    status = await askStatus();
  }
  await findPublishedPorts(status);
  const others = status.nodes.flatMap(({ id, resp }) =>
    id === status.id ? [] : (parseAddress(reachable(resp ?? "")) ?? []),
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
  const databases = new Set([0, ...status.keyspaces.map(({ name }) => databaseOfKeyspace(name))]);
  const http = status.nodes.find(({ id }) => id === status.id)?.http ?? "";
  return {
    link,
    version: 700,
    fieldsExpire: true,
    identity: `cluster ${status.cluster}${db === 0 ? "" : `/${db}`}`,
    keyspaces: keyspacesOf(status.keyspaces, db),
    restoring: status.restoring ?? [],
    db,
    databases: [...databases].sort((a, b) => a - b),
    ...(http !== "" && { countKeys: (name: string) => countKeys(urlOfHost(http), name) }),
  };
}

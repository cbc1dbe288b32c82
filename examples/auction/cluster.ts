/** The auction's nodes and servers, which come back when they are killed. */
import { join } from "node:path";
import { freePorts } from "../web/ports.ts";
import { Supervised } from "../web/process.ts";
import { HOST } from "../web/site.ts";

const NODES = ["n1", "n2", "n3"];
const SERVERS = ["alder", "birch"];
/** Long enough to see the others take over. */
const DOWN_MS = 4000;

export interface Member {
  readonly role: "node" | "server";
  readonly name: string;
  readonly child: Supervised;
  /** Where pages reach a node. */
  readonly http?: string;
}

const start = (role: Member["role"], name: string, assigned: object): Member => ({
  role,
  name,
  child: new Supervised(new URL(`${role}.js`, import.meta.url), assigned, DOWN_MS),
});

/** `corsOrigins`: the addresses of the site, whose pages connect to the nodes. Returns the URL for clients too. */
export async function startNodes(
  directory: string,
  corsOrigins: readonly string[],
): Promise<{ url: string; nodes: Member[] }> {
  const free = await freePorts(3 * NODES.length);
  const ports = NODES.map(() => ({ peerPort: free.pop()!, respPort: free.pop()!, httpPort: free.pop()! }));
  const initial = ports.map(({ peerPort }, i) => `${NODES[i]}=${HOST}:${peerPort}`);
  const url = `kvorum://${ports.map(({ respPort }) => `${HOST}:${respPort}`).join(",")}`;
  const nodes = NODES.map((name, i) => ({
    ...start("node", name, { name, initial, corsOrigins, dataDir: join(directory, name), ...ports[i] }),
    http: `${HOST}:${ports[i]!.httpPort}`,
  }));
  return { url, nodes };
}

export const startServers = (url: string, lotMs: number): Member[] =>
  SERVERS.map((name) => start("server", name, { url, lotMs }));

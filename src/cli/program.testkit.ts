/** What the command line talks to in its tests: nodes that answer what the test tells them to. */
import { once } from "node:events";
import { createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { groupId, nodeId } from "../core/ids.ts";
import type { LeadershipInfo } from "../api/status.ts";
import { SILENT } from "../core/silent-logger.ts";
import { fakeNode, fakeStatus, type FakeNode } from "../server/http/fake-node.testkit.ts";
import { startHttpServer } from "../server/http/http-server.ts";

/** The leadership of shard 0. */
export const LEADERSHIP: LeadershipInfo = {
  group: groupId(1),
  leader: nodeId(1),
  follows: true,
  preferred: nodeId(1),
  wanted: nodeId(1),
  reason: "preferred",
  ideal: nodeId(1),
  rate: 0.4,
  origins: [],
  costs: [],
  leadsForMilliseconds: 60_000,
  decidedForMilliseconds: 60_000,
  restsForMilliseconds: 0,
  movesInMilliseconds: null,
};

const cleanup: (() => void | Promise<void>)[] = [];
/** For `afterEach` of each file. */
export async function cleanUp(): Promise<void> {
  for (const undo of cleanup.splice(0)) await undo();
}

export async function http(node: FakeNode): Promise<string> {
  const server = await startHttpServer(
    node,
    { host: "127.0.0.1", port: 0, allowedHosts: [], corsOrigins: [] },
    SILENT,
  );
  cleanup.push(() => server.close());
  return `127.0.0.1:${server.address.port}`;
}

/** Three nodes, of which the third is down; they know each other's real ports. */
export async function cluster(): Promise<{ url: string; nodes: FakeNode[] }> {
  const nodes = [fakeNode(), fakeNode({ id: nodeId(2), name: "n2" })];
  const addresses = [await http(nodes[0]!), await http(nodes[1]!), "127.0.0.1:2"];
  const infos = fakeStatus().nodes.map((info, index) => ({ ...info, http: addresses[index]! }));
  for (const node of nodes) node.state = { ...node.state, nodes: infos };
  const [system, first, second] = nodes[1]!.state.replicas;
  nodes[1]!.state = {
    ...nodes[1]!.state,
    replicas: [
      { ...system!, role: "leader", lag: { "1": 0, "3": 40 } },
      { ...first!, role: "follower", lag: {} },
      { ...second!, role: "leader", lag: { "1": 3, "3": 0 } },
    ],
  };
  return { url: `http://${addresses[0]}`, nodes };
}

/** Answers every command with the next of `replies` (null: hangs up), and keeps what it was sent. */
export async function resp(
  ...replies: (string | null)[]
): Promise<{ address: string; received: () => string; sockets: Set<Socket> }> {
  let received = "";
  const sockets = new Set<Socket>();
  const server: Server = createServer((socket) => {
    sockets.add(socket);
    socket.on("error", () => socket.destroy());
    socket.on("data", (chunk) => {
      const text = chunk.toString("latin1");
      // How the command line makes sure that somebody speaks RESP.
      if (text === "*1\r\n$4\r\nPING\r\n") {
        socket.write("+PONG\r\n");
        return;
      }
      received += text;
      const reply = replies.shift();
      if (reply === undefined || reply === null) socket.destroy();
      else socket.write(reply, "latin1");
    });
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  cleanup.push(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    received: () => received,
    sockets,
  };
}

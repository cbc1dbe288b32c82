// @ts-nocheck
/** An application's server with the same room in Kvorum, Colyseus or RivetKit. */
import { once } from "node:events";
import { createServer } from "node:http";
import { now, takeOrders } from "../objects/remote.mjs";
import { requirePeer } from "./peers.mjs";

const HOST = "127.0.0.1";

class Room {
  count = 0;
  rows = [];

  add() {
    return ++this.count;
  }
  fill(rows) {
    for (let id = 0; id < rows; id++) this.rows.push({ id, votes: 0, text: `row ${id}`.padEnd(80, ".") });
  }
  vote(row) {
    this.rows[row].votes++;
  }
  view() {
    return { count: this.count, rows: this.rows };
  }
}

let db;

await takeOrders({
  /** Without a port it has no gateway. */
  async kvorum({ url, kind, port, serves }) {
    const client = await import("../../../dist/entries/client.js");
    const { gateway } = await import("../../../dist/entries/gateway.js");
    const keyspaces = { rooms: client[kind](Room), plain: client.counter() };
    db = await client.connect(url, { keyspaces, ensure: true });
    if (serves && kind === "served") await db.rooms.serve();
    if (port === undefined) return;
    const server = createServer().listen({ port, host: HOST, backlog: 4096 });
    const rooms = { expose: ["add", "fill", "vote"], allow: () => true, view: "view" };
    gateway(db, { authenticate: ({ token }) => ({ id: token }), objects: { rooms } }).attach(server);
    await once(server, "listening");
  },

  /** The microseconds of one plain write. */
  async write() {
    const began = now();
    await db.plain.increment("key");
    return now() - began;
  },

  /** By default it sends patches every 50 ms. */
  async colyseus({ port, atOnce }) {
    const core = requirePeer("@colyseus/core");
    const { schema, t } = requirePeer("@colyseus/schema");
    const { WebSocketTransport } = requirePeer("@colyseus/ws-transport");
    const State = schema({ count: t.number() }, "State");
    class ColyseusRoom extends core.Room {
      onCreate() {
        this.state = new State({ count: 0 });
        this.onMessage("add", () => {
          this.state.count++;
          if (atOnce) this.broadcastPatch();
        });
      }
    }
    const server = new core.Server({ transport: new WebSocketTransport(), greet: false });
    server.define("room", ColyseusRoom).filterBy(["title"]);
    await server.listen(port, HOST);
  },

  /** It starts its engine as a child process. */
  async rivet({ port, folder }) {
    Object.assign(process.env, {
      RIVETKIT_STORAGE_PATH: folder,
      RIVET__TELEMETRY__ENABLED: "false",
      RIVET_INSPECTOR_DISABLE: "1",
      RIVET_LOG_LEVEL: "silent",
    });
    const { actor, setup } = requirePeer("rivetkit");
    const room = actor({
      state: { count: 0 },
      actions: { add: (c) => c.broadcast("count", ++c.state.count), count: (c) => c.state.count },
    });
    await setup({
      use: { room },
      startEngine: true,
      engineHost: HOST,
      enginePort: port,
      noWelcome: true,
    }).startAndWait();
  },
});
process.exit();

/** An application's server with the same room in Kvorum, Colyseus or RivetKit. */
import { once } from "node:events";
import { createServer } from "node:http";
import { z } from "zod";
import { now, takeOrders } from "../objects/remote.mjs";
import { requirePeer } from "./peers.mjs";

/**
 * @typedef {typeof orders} Orders
 * @typedef {Awaited<ReturnType<typeof gatewayOf>>} App
 */

const HOST = "127.0.0.1";

class Room {
  count = 0;
  /** @type {{ id: number, votes: number, text: string }[]} */
  rows = [];

  add() {
    return ++this.count;
  }
  fill(rows = 0) {
    for (let id = 0; id < rows; id++) this.rows.push({ id, votes: 0, text: `row ${id}`.padEnd(80, ".") });
  }
  vote(row = 0) {
    this.rows[row].votes++;
  }
  view() {
    return { count: this.count, rows: this.rows };
  }
}

const schemas = { fill: z.tuple([z.int()]), vote: z.tuple([z.int()]) };

/** @type {() => Promise<unknown>} */
let write;
/** @type {() => Promise<unknown>} */
let drain;

/**
 * Kvorum is loaded only where it is measured.
 * @param {string} url
 * @param {string} kind
 */
async function connect(url, kind) {
  const client = await import("../../../dist/entries/client.js");
  const rooms = kind === "served" ? client.served(Room, { schemas }) : client.replicated(Room, { schemas });
  return client.connect(url, { keyspaces: { rooms, plain: client.counter() }, ensure: true });
}

/** @param {Awaited<ReturnType<typeof connect>>} db */
async function gatewayOf(db) {
  const { gateway } = await import("../../../dist/entries/gateway.js");
  return gateway(db, {
    authenticate: ({ token }) => ({ id: token }),
    objects: { rooms: { expose: ["add", "fill", "vote"], allow: () => true, view: "view" } },
  });
}

const orders = {
  /**
   * Without a port it has no gateway.
   * @param {{ url: string, kind: string, port?: number, serves?: boolean }} options
   */
  async kvorum({ url, kind, port, serves }) {
    const db = await connect(url, kind);
    write = () => db.plain.increment("key");
    const owner = serves && "serve" in db.rooms ? await db.rooms.serve() : undefined;
    if (port === undefined) return;
    const server = createServer();
    const app = (await gatewayOf(db)).attach(server);
    drain = async () => {
      server.close();
      await app.drain();
      await owner?.drain();
    };
    await once(server.listen({ port, host: HOST, backlog: 4096 }), "listening");
  },

  drain: () => drain(),

  /** The microseconds of one plain write. */
  async write() {
    const began = now();
    await write();
    return now() - began;
  },

  /**
   * By default it sends patches every 50 ms.
   * @param {{ port: number, atOnce: boolean | undefined }} options
   */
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

  /**
   * It starts its engine as a child process.
   * @param {{ port: number, folder: string }} options
   */
  async rivet({ port, folder }) {
    Object.assign(process.env, {
      RIVETKIT_STORAGE_PATH: folder,
      RIVET__TELEMETRY__ENABLED: "false",
      RIVET_INSPECTOR_DISABLE: "1",
      RIVET_LOG_LEVEL: "silent",
    });
    const { actor, setup } = requirePeer("rivetkit");
    /** @typedef {{ state: { count: number }, broadcast(event: string, count: number): void }} Actor */
    /** @type {Record<string, (c: Actor) => unknown>} */
    const actions = { add: (c) => c.broadcast("count", ++c.state.count), count: (c) => c.state.count };
    const room = actor({ state: { count: 0 }, actions });
    await setup({
      use: { room },
      startEngine: true,
      engineHost: HOST,
      enginePort: port,
      noWelcome: true,
    }).startAndWait();
  },
};
await takeOrders(orders);
process.exit();

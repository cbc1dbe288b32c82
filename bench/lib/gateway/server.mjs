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

class Team {
  removed = new Set();

  has(id = "") {
    return !this.removed.has(id);
  }
}

/** The build that is measured: `dist` of this checkout, unless an order names another. */
let dist = new URL("../../../dist/", import.meta.url).href;
let questions = 0;
/** @type {() => Promise<unknown>} */
let add;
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
  /** @type {typeof import("../../../dist/entries/client.js")} */
  const client = await import(`${dist}entries/client.js`);
  const teams = client.served(Team, { readOnly: ["has"] });
  const rooms = kind === "served" ? client.served(Room, { schemas }) : client.replicated(Room, { schemas });
  return client.connect(url, { keyspaces: { rooms, teams, plain: client.counter() }, ensure: true });
}

/**
 * @param {Awaited<ReturnType<typeof connect>>} db
 * @param {boolean} [asksTeam]
 */
async function gatewayOf(db, asksTeam) {
  /** @type {typeof import("../../../dist/entries/gateway.js")} */
  const { gateway } = await import(`${dist}entries/gateway.js`);
  /** @param {{ id: string }} visitor */
  const isMember = ({ id }) => (questions++, db.teams.get("main").call.has(id));
  return gateway(db, {
    authenticate: ({ token }) => ({ id: token }),
    objects: {
      rooms: { expose: ["add", "fill", "vote"], allow: asksTeam ? isMember : () => true, view: "view" },
    },
  });
}

const orders = {
  /**
   * Without a port it has no gateway.
   * @param {{ url: string, kind: string, port?: number, serves?: boolean, build?: string, asksTeam?: boolean }} options
   */
  async kvorum({ url, kind, port, serves, build, asksTeam }) {
    dist = build ?? dist;
    const db = await connect(url, kind);
    write = () => db.plain.increment("key");
    const owner = serves && "serve" in db.rooms ? await db.rooms.serve() : undefined;
    const teamOwner = serves && asksTeam ? await db.teams.serve() : undefined;
    drain = () => Promise.all([owner?.drain(), teamOwner?.drain()]);
    if ("get" in db.rooms) add = db.rooms.get("busy-0").call.add;
    if (port === undefined) return;
    const server = createServer();
    const app = (await gatewayOf(db, asksTeam)).attach(server);
    drain = async () => {
      server.close();
      await app.drain();
      await owner?.drain();
    };
    await once(server.listen({ port, host: HOST, backlog: 4096 }), "listening");
  },

  drain: () => drain(),

  /** How often `allow` has asked the team. */
  questions: () => questions,

  /** Changes the room "busy-0" with one call after the other. Returns their number. */
  async keepBusy(seconds = 0) {
    let calls = 0;
    for (const end = now() + 1e6 * seconds; now() < end; calls++) await add();
    return calls;
  },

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

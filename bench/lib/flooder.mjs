/**
 * The flooding user of tenants.mjs. Each message names a flood or a step, and is answered with the replies since the
 * last.
 */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:net";
import { connect as connectTyped, register } from "../../dist/entries/index.js";

/**
 * @typedef {{ port?: string, login?: string, request: string | Buffer, depth: number, replies?: (chunk: Buffer) =>
 *   number }} Flood
 */

const [resp, http, password] = process.argv.slice(2);
const LARGE_BYTES = 256 * 1024;
const LOGIN = `AUTH loud "${password}"\r\n`;
const SET_LARGE = Buffer.concat([
  Buffer.from(`*3\r\n$3\r\nSET\r\n$10\r\nloud:large\r\n$${LARGE_BYTES}\r\n`),
  randomBytes(LARGE_BYTES),
  Buffer.from("\r\n"),
]);
const OK_BYTES = "+OK\r\n".length;

let answered = 0;
/** @type {Set<() => unknown>} */
const stops = new Set();

/**
 * Keeps `depth` requests under way, and reconnects at once when it is refused.
 * @param {Flood} flood
 */
function pipeline({
  port = resp,
  login = LOGIN,
  request,
  depth,
  replies = ({ length }) => length / OK_BYTES,
}) {
  const socket = connect({ host: "127.0.0.1", port: Number(port), noDelay: true });
  const stop = () => socket.resetAndDestroy();
  stops.add(stop);
  let room = depth;
  const fill = () => {
    socket.cork();
    for (; room >= 1; room--) socket.write(request);
    socket.uncork();
  };
  socket.write(login);
  fill();
  socket.on("data", (/** @type {Buffer} */ chunk) => {
    if (/^(-[A-Z]{3,} |HTTP\/1.1 [45])/.test(chunk.toString("latin1", 0, 16))) return;
    answered += replies(chunk);
    room += replies(chunk);
    fill();
  });
  // A refused connection may be reset. Its close follows.
  socket.on("error", () => undefined);
  socket.on("close", () => stops.delete(stop) && pipeline({ port, login, request, depth, replies }));
}

/** @type {(count: number, options: Flood) => void} */
const pipelines = (count, options) => Array.from({ length: count }, () => pipeline(options));

const STEPS = {
  async prepare() {
    const socket = connect({ host: "127.0.0.1", port: Number(resp) });
    for (const request of [LOGIN, SET_LARGE]) {
      socket.write(request);
      await once(socket, "data");
    }
    socket.destroy();
  },
  none() {},
  count() {},
  async stop() {
    const all = [...stops];
    stops.clear();
    await Promise.all(all.map((stop) => stop()));
  },
  writes: () => pipelines(4, { request: "SET loud:k value\r\n", depth: 1000 }),
  connections: () => pipelines(300, { request: "SET loud:k value\r\n", depth: 1 }),
  "large-writes": () => pipelines(4, { request: SET_LARGE, depth: 2 }),
  "large-reads": () =>
    pipelines(4, {
      request: "GET loud:large\r\n",
      depth: 100,
      replies: ({ length }) => length / LARGE_BYTES,
    }),
  http: () =>
    pipelines(32, {
      port: http,
      login: "",
      request: `POST /v1/redis/set/loud:k/value HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Basic ${btoa(`loud:${password}`)}\r\n\r\n`,
      depth: 1,
      replies: () => 1,
    }),
  async typed() {
    const db = await connectTyped(`kvorum://127.0.0.1:${resp}`, {
      user: "loud",
      password,
      keyspaces: { loud: register() },
    });
    const stop = async () => {
      await Promise.all(loops);
      db.close();
    };
    stops.add(stop);
    const loops = Array.from({ length: 200 }, async (_, i) => {
      for (; stops.has(stop); answered++) await db.loud.set(`typed ${i}`, i);
    });
  },
};

process.on("message", async (/** @type {keyof typeof STEPS} */ name) => {
  await STEPS[name]();
  process.send?.(answered);
  answered = 0;
});
process.send?.(0);

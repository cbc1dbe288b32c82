/**
 * `npm run dev`: a node, the server and Vite in one process. Saving a file of the server is a small rolling
 * deploy: a new server starts, and the old one hands its objects and pages over.
 */
import { once } from "node:events";
import { existsSync, mkdirSync, rmSync, watch, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { createNode } from "kvorum";
import { createServer as createVite } from "vite";

const { KVORUM_URL, HOST = "127.0.0.1", PORT = "3000" } = process.env;
const DATA = ".kvorum/development";
/** A request to delete the data, which only the process that has it open can do safely. */
const RESET = ".kvorum/reset";

mkdirSync(".kvorum", { recursive: true });
if (process.argv.includes("--reset")) {
  writeFileSync(RESET, "");
  console.log(
    "npm run dev starts afresh: now if it is running, or else the next time. No cluster is touched.",
  );
  process.exit();
}

/** The stack of an error from one of Vite's plugins says nothing about your code. */
const report = (error) => console.error(error?.plugin ? error.message : error);

let node;
let server;
/** Any free one at first, and the same after a reset, so that an open console goes on. */
let consolePort = 0;
/** The old servers. They wait for their pages to reach the new one, so requests must not wait for them. */
let leaving;
let steps = Promise.resolve();
/** One at a time. After a failure, such as a syntax error, the last server that worked goes on. */
function enqueue(step) {
  steps = steps.then(step).catch(report);
}

async function stop() {
  await Promise.all([leaving, server?.stop({ timeout: 0 }).catch(report)]);
  await node?.close();
  server = node = undefined;
}

async function load() {
  if (existsSync(RESET)) {
    await stop();
    for (const path of [DATA, RESET]) rmSync(path, { recursive: true, force: true });
    console.log("deleted the data");
  }
  if (!KVORUM_URL && !node) {
    node = await createNode({ dataDir: DATA, httpPort: consolePort });
    consolePort = Number(node.addresses.http.split(":").at(-1));
    console.log(`console: http://${node.addresses.http}/#/objects`);
  }
  const { runner } = vite.environments.ssr;
  runner.clearCache();
  const { startServer } = await runner.import("/server/server.ts");
  const old = server;
  server = await startServer(KVORUM_URL || node, vite.middlewares);
  if (!old) return console.log(`page:    http://${HOST}:${front.address().port}`);
  const stopped = old.stop({ timeout: 0 }).then(() => console.log("reloaded the server"), report);
  leaving = Promise.all([leaving, stopped]);
}

/** Keeps the port open across reloads, during which requests wait. */
const front = createServer(async (request, response) => {
  await steps;
  if (server) server.http.emit("request", request, response);
  else response.writeHead(503).end("The server has not started. The terminal says why.");
}).on("upgrade", async (request, socket, head) => {
  if (request.headers["sec-websocket-protocol"]?.startsWith("vite-")) return;
  socket.on("error", () => socket.destroy());
  await steps;
  if (!server?.http.emit("upgrade", request, socket, head)) socket.destroy();
});

const reload = {
  name: "reload-server",
  applyToEnvironment: ({ name }) => name === "ssr",
  hotUpdate({ file, modules }) {
    if (modules.length > 0 || (file.startsWith(`${vite.config.root}/server/`) && file.endsWith(".ts")))
      enqueue(load);
    return [];
  },
};
const vite = await createVite({
  clearScreen: false,
  plugins: [reload],
  server: { middlewareMode: true, ws: { server: front } },
});

await once(front.listen(Number(PORT), HOST), "listening").catch((error) => {
  console.error(`${error.message}. Set PORT to choose another port.`);
  process.exit(1);
});
watch(".kvorum", () => enqueue(() => existsSync(RESET) && load()));
enqueue(load);
for (const signal of ["SIGINT", "SIGTERM"])
  process.on(signal, () => {
    enqueue(stop);
    enqueue(() => process.exit());
  });

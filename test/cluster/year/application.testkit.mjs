/** An object server, a gateway and a worker that run for the whole year. */
import { once } from "node:events";
import { createServer } from "node:http";
import { gateway } from "kvorum/gateway";
import { allow, authenticate, keyspaces, open, pollsOf, release } from "./keyspaces.testkit.mjs";

const db = await open({ ...keyspaces, ...pollsOf(release) }, { ensure: true });
await Promise.all([db.carts.serve({ idle: 500 }), db.rooms.serve()]);
const presence = { views: ["latest"], show: ({ id }) => ({ id }), join: "enter", leave: "exit" };
const objects = {
  rooms: { allow, expose: ["post", "greet"], views: { latest: true }, presence },
  boards: { allow, expose: ["vote"] },
};
const server = createServer((_request, response) => response.end("well"));
gateway(db, { authenticate, release, objects }).attach(server);
await once(server.listen(Number(process.argv[2]), "127.0.0.1"), "listening");
console.log("started");
for await (const job of db.jobs.consume({ concurrency: 4 })) await job.run(() => "done");

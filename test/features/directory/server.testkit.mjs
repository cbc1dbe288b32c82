// A server that counts the visits of each key in memory, and logs each with its fencing token. Arguments: the
// cluster, the log, the ttl.
import { once } from "node:events";
import { appendFileSync } from "node:fs";
import { createServer } from "node:http";

const { connect } = await import(new URL("../../../dist/entries/client.js", import.meta.url).href);

const [cluster, log, ttl] = process.argv.slice(2);
const db = await connect(cluster);
const http = createServer().listen(0, "127.0.0.1");
await once(http, "listening");
const visits = new Map();
const serving = await db.directory("rooms").serve(
  { url: `http://127.0.0.1:${http.address().port}`, ttl: Number(ttl), handover: 60_000 },
  {
    acquired: (key, state) => visits.set(key, state ?? 0),
    released: (key) => visits.get(key),
    error: (error) => error.code === "fenced" || console.error(error),
  },
);

http.on("request", async ({ url }, response) => {
  const key = url.slice(1);
  try {
    const count = await serving.handle(key, ({ token }) => {
      appendFileSync(log, `${key} ${token}\n`);
      return visits.set(key, visits.get(key) + 1).get(key);
    });
    response.end(String(count));
  } catch (error) {
    response.writeHead(error.code === "not-mine" ? 421 : 500).end(JSON.stringify(error.owner ?? null));
  }
});

process.on("message", async (order) => {
  // Between two requests: a pause within one is for the fence to catch, and a file has none.
  if (order === "pause") process.kill(process.pid, "SIGSTOP");
  else process.send(await serving.drain().then(() => "drained"));
});
process.on("disconnect", () => process.exit());
process.send(serving.url);

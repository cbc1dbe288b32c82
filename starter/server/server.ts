/** A server: it runs objects, and has the gateway and your own routes. Any number can share a cluster. */
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import express, { type Handler } from "express";
import type { EmbeddedNode } from "kvorum";
import { createApp, keyspaces } from "./app.ts";
import { connectTo, mayReadMetrics, serverName } from "./cluster.ts";

/** `store` is the address of a cluster, or a node in this process. `pages` serves the page's files. */
export async function startServer(store: string | EmbeddedNode, pages: Handler) {
  const db = await (typeof store === "string"
    ? connectTo(store)
    : store.connect({ keyspaces, ensure: true }));
  try {
    const app = createApp(db);
    const routes = express();
    let isLeaving = false;
    // For the load balancer. An outdated gateway still serves all objects that its code can load.
    routes.get("/health", (_request, response) => {
      const state = isLeaving ? "draining" : app.status.state;
      if (state === "serving" || state === "outdated") response.send("ok");
      else response.status(503).type("text").send(state);
    });
    // For a deploy script, which should also stop if no running server can load some objects.
    routes.get("/health/deploy", (_request, response) => {
      const { state, reason } = app.status;
      const problem = reason ?? state;
      if (state === "serving" && reason === undefined) response.send("ok");
      else response.status(503).type("text").send(problem);
    });
    // For Prometheus.
    routes.get("/metrics", (request, response) => {
      const [first, ...others] = servers;
      if (mayReadMetrics(request.headers.authorization))
        response.type("text").send(first!.metrics(...others));
      else response.sendStatus(404);
    });
    routes.use(pages);

    const http = createServer(routes);
    app.attach(http);
    const options = { name: serverName, namesInMetrics: true };
    // One for each served class.
    const servers = [await db.polls.serve(options)];

    /**
     * Fails /health and goes on serving for `delay` ms, so that the load balancer notices. Then it hands pages and
     * objects over to the other servers, once their streams and background work have ended.
     */
    const stop = async ({ delay = 0, timeout }: { delay?: number; timeout?: number } = {}): Promise<void> => {
      isLeaving = true;
      await sleep(delay);
      http.close();
      await app.drain({ timeout });
      // After a failed handover, the objects move as they do after a crash.
      await Promise.all(servers.map((server) => server.drain({ timeout }).catch(console.error)));
      db.close();
    };
    return { http, stop };
  } catch (error) {
    db.close();
    throw error;
  }
}

/**
 * Serves health and metrics on a separate port, since all paths of the main port belong to the proxied
 * service.
 */
import { createServer, type Server } from "node:http";
import { prometheusContentType } from "prom-client";
import { hostAllowed } from "../../../server/http/access/guard.ts";
import { isLoopback } from "../../../server/options/notation.ts";
import type { Parts } from "./parts.ts";

export function createAdminServer(parts: Parts): Server {
  const { metrics, backends } = parts;
  return createServer(({ url = "", headers, socket }, response) => {
    const json = (status: number, body: object): void =>
      void response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(body));
    const servers = parts.servers.up.filter((server) => backends.admits(server)).length;
    const ready = servers > 0 && !parts.stopping;
    switch (url.split("?")[0]) {
      case "/health/live":
        return json(200, { live: true });
      case "/health":
      case "/health/ready":
        return json(ready ? 200 : 503, { ready, servers });
      case "/metrics":
        // Whoever listens on loopback expects no readers from elsewhere, and a web page could pose as this host.
        if (isLoopback(socket.localAddress ?? "") && !hostAllowed(headers.host, new Set()))
          return json(403, {
            error: { code: "forbidden-host", message: "Ask for /metrics at localhost or an IP address." },
          });
        metrics.servers.set(servers);
        response.setHeader("content-type", prometheusContentType);
        return void metrics.text().then(
          (text) => response.end(text),
          (error: Error) => response.destroy(error),
        );
      default:
        return json(404, {
          error: { code: "not-found", message: "There are /health/live, /health/ready and /metrics." },
        });
    }
  });
}

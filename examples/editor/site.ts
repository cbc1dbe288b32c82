/** The site: serves the page, lists the servers, and ends them on request. No document passes through it. */
import { fileURLToPath } from "node:url";
import type { FastifyInstance } from "fastify";
import type { Directory, ServerStatus } from "kvorum/client";
import { build } from "rolldown";
import type { Supervised } from "../web/process.ts";
import { createSite, HOST, pageOf, Refusal } from "../web/site.ts";

export interface Server {
  readonly name: string;
  readonly url: string;
  readonly child: Supervised;
}

export interface ServerState extends Omit<Server, "child"> {
  /** `dead`: the process is gone, and its lease still runs. */
  readonly status: ServerStatus | "starting" | "dead" | "down";
  readonly documents: number;
}

const SIGNALS = { kill: "SIGKILL", drain: "SIGTERM" } as const;

export function createEditorSite(owners: Directory, servers: readonly Server[]): FastifyInstance {
  const page = pageOf("editor", import.meta.url);
  // CodeMirror sets its styles inline.
  const site = createSite(page, `connect-src 'self' ws://${HOST}:*; style-src 'self' 'unsafe-inline'`);

  site.get("/bundle.js", async (_request, reply) => {
    const input = fileURLToPath(new URL("page.js", page));
    const { output } = await build({ input, platform: "browser", write: false });
    return reply.type("text/javascript; charset=utf-8").send(output[0].code);
  });

  site.get("/api/servers", async (): Promise<ServerState[]> => {
    const leases = await owners.servers();
    return servers.map(({ name, url, child }) => {
      const lease = leases.findLast((server) => server.url === url);
      const gone = lease === undefined ? "down" : "dead";
      return {
        name,
        url,
        status: child.pid === null ? gone : (lease?.status ?? "starting"),
        documents: lease?.keys ?? 0,
      };
    });
  });

  const properties = { action: { enum: Object.keys(SIGNALS) } };
  site.post<{ Body: { name: string; action: keyof typeof SIGNALS } }>(
    "/api/servers",
    { schema: { body: { type: "object", required: ["name", "action"], properties } } },
    async ({ body }) => {
      const server = servers.find(({ name }) => name === body.name);
      if (server === undefined) throw new Refusal(404, "not-found", "There is no such server.");
      await server.child.kill(SIGNALS[body.action]);
      return {};
    },
  );
  return site;
}

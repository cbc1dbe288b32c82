/** The site: serves the page, lists the processes, and kills them on request. No bid passes through it. */
import { fileURLToPath } from "node:url";
import type { FastifyInstance } from "fastify";
import type { EmbeddedNode } from "kvorum";
import { build } from "rolldown";
import { createSite, HOST, pageOf, Refusal } from "../web/site.ts";
import type { Member } from "./cluster.ts";

/** Whether the node leads the shard with the auction's log; null if it does not answer. */
async function leads(http: string): Promise<boolean | null> {
  try {
    const response = await fetch(`http://${http}/v1/status`, { signal: AbortSignal.timeout(1000) });
    const { replicas } = (await response.json()) as ReturnType<EmbeddedNode["status"]>;
    return replicas.some(({ keyspace, role }) => keyspace === "auctions" && role === "leader");
  } catch {
    return null;
  }
}

export function createAuctionSite(members: readonly Member[]): FastifyInstance {
  const page = pageOf("auction", import.meta.url);
  const site = createSite(page, `connect-src 'self' ws://${HOST}:*`);

  site.get("/bundle.js", async (_request, reply) => {
    const input = fileURLToPath(new URL("page.js", page));
    const { output } = await build({ input, platform: "browser", write: false, tsconfig: false });
    return reply.type("text/javascript; charset=utf-8").send(output[0].code);
  });

  site.get("/api/processes", () =>
    Promise.all(
      members.map(async ({ child, ...member }) => ({
        ...member,
        leads: member.http === undefined ? false : await leads(member.http),
        pid: child.pid,
      })),
    ),
  );

  // `target` is the name of one process, or the role of several.
  site.post<{ Body: { target: string } }>(
    "/api/kill",
    { schema: { body: { type: "object", required: ["target"] } } },
    async ({ body }) => {
      const victims = members.filter(({ name, role }) => name === body.target || role === body.target);
      if (victims.length === 0) throw new Refusal(404, "not-found", "There is no such process.");
      await Promise.all(victims.map(({ child }) => child.kill()));
      return {};
    },
  );
  return site;
}

/** Serves the API documentation of the HTTP endpoint, as OpenAPI and as HTML. */
import type { FastifyInstance } from "fastify";
import type { RouteInfo } from "../data/route.ts";
import { docsPage } from "./docs-page.ts";
import { HTML_TYPE, PAGE_POLICY } from "../pages/html.ts";
import { openApi } from "./openapi.ts";

export function serveDocuments(
  app: FastifyInstance,
  version: () => string,
  more: readonly RouteInfo[] = [],
): void {
  let document: string | null = null;
  let page: string | null = null;
  app.get("/v1/openapi.json", async (_request, reply) => {
    document ??= JSON.stringify(openApi(version(), more), null, 2);
    return reply.type("application/json").send(document);
  });
  app.get("/v1/docs", async (_request, reply) => {
    page ??= docsPage(openApi(version(), more));
    return reply.type(HTML_TYPE).header("content-security-policy", PAGE_POLICY).send(page);
  });
}

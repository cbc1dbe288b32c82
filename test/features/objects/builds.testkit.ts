/** The library of the last release and today's, side by side in one process. */
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll } from "vitest";
import type { openClient } from "../../../src/client/connect.ts";
import * as replies from "../../../src/core/reply.ts";
import * as client from "../../../src/entries/client.ts";
import * as gateway from "../../../src/entries/gateway.ts";
import { createNode } from "../../../src/entries/index.ts";
import * as page from "../../../src/entries/page.ts";
import { type OfBuild, OPEN_CLIENT } from "../../../src/sim/application/incarnation.ts";
import { distOf, LAST_RELEASE } from "../../cluster/released.testkit.ts";

export const TODAY = { ...client, ...gateway, ...page };
export type Build = typeof TODAY;

/** The tests use only what has kept its types since. */
export async function released(commit: string = LAST_RELEASE): Promise<Build> {
  const entries = ["client", "gateway", "page"].map(
    (entry) => import(pathToFileURL(join(distOf(commit), `import/${entry}.js`)).href),
  );
  return Object.assign({}, ...(await Promise.all(entries))) as Build;
}

/** The options that give a process of a simulation the client of a release. */
export async function simulatedClientOf(commit: string): Promise<OfBuild> {
  const { directories } = await released(commit);
  const open = (await functionsOf(commit, "client-connect-")).get("openClient") as typeof openClient;
  const classes = await functionsOf(commit, "core-reply-");
  /** The simulated nodes are today's, and hand over replies without encoding them. */
  function adopt(value: unknown): unknown {
    if (Array.isArray(value)) return value.map(adopt);
    if (typeof value !== "object" || value === null || !(value.constructor.name in replies)) return value;
    const fields = Object.entries(value).map(([name, field]) => [name, adopt(field)]);
    return Object.assign(
      Object.create(classes.get(value.constructor.name)!.prototype),
      Object.fromEntries(fields),
    );
  }
  return {
    [OPEN_CLIENT](transport, runtime, options) {
      const send = transport.send.bind(transport);
      transport.send = (node, request, done) =>
        send(node, request, (reply, ...rest) => done(adopt(reply) as replies.Reply, ...rest));
      return open(transport, runtime, { ...options, directories });
    },
  };
}

/** The functions and classes of one chunk of a release, by their names in its sources. */
async function functionsOf(
  commit: string,
  chunk: string,
): Promise<Map<string, { readonly prototype: object }>> {
  const folder = join(distOf(commit), "import");
  const file = (await readdir(folder)).find((name) => name.startsWith(chunk))!;
  const all: unknown[] = Object.values(await import(pathToFileURL(join(folder, file)).href));
  return new Map(all.filter((each) => typeof each === "function").map((each) => [each.name, each]));
}

/** Starts one of today's nodes for the tests of a file, and resolves to its address. */
export async function startNode(): Promise<string> {
  const dataDir = await mkdtemp(join(tmpdir(), "kvorum-builds-"));
  const node = await createNode({ dataDir, peerPort: 0, respPort: 0, defaultShards: 1 });
  afterAll(async () => {
    await node.close();
    await rm(dataDir, { recursive: true });
  });
  await node.ready();
  return `kvorum://${node.addresses.resp}`;
}

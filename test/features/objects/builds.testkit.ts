/** The library of the last release and today's, side by side in one process. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll } from "vitest";
import * as client from "../../../src/entries/client.ts";
import * as gateway from "../../../src/entries/gateway.ts";
import { createNode } from "../../../src/entries/index.ts";
import * as page from "../../../src/entries/page.ts";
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

/** Runs `next dev` or `next start`, on the cluster of KVORUM_URL or else on a node of its own. */
const isDev = process.argv[2] === "dev";
if (!process.env.KVORUM_URL) {
  const { createNode } = await import("kvorum").catch((cause) => {
    throw new Error("Set KVORUM_URL to a cluster, or install the development dependency kvorum.", { cause });
  });
  const dataDir = isDev ? ".kvorum/development" : ".kvorum/production";
  const node = await createNode({ dataDir, respPort: 0, httpPort: 0 });
  process.env.KVORUM_URL = `kvorum://${node.addresses.resp}`;
  console.log(`console: http://${node.addresses.http}`);
  globalThis.closeNode = () => node.close();
}
// Kvorum then ends the process, after its requests have ended and its objects are handed over.
if (!isDev) process.env.NEXT_MANUAL_SIG_HANDLE = "true";
await import("next/dist/bin/next");

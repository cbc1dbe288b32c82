/** `npm start`: the built application, on the cluster of KVORUM_URL or else on a node of its own. */
import { fileURLToPath } from "node:url";
import express from "express";
import { startServer } from "./server.ts";

const { KVORUM_URL, HOST, PORT = "3000", STOP_DELAY_MS = "0" } = process.env;

async function ownNode() {
  const { createNode } = await import("kvorum").catch((cause: unknown) => {
    throw new Error("Set KVORUM_URL to a cluster, or install the development dependency kvorum.", { cause });
  });
  return createNode({ dataDir: ".kvorum/production" });
}

const store = KVORUM_URL || (await ownNode());
const pages = express.static(fileURLToPath(new URL("../page", import.meta.url)));
const { http, stop } = await startServer(store, pages);
http.listen(Number(PORT), HOST, () => console.log(`page: http://${HOST ?? "localhost"}:${PORT}`));

// npm passes Ctrl-C on, so the signal comes twice.
await new Promise((resolve) => process.on("SIGINT", resolve).on("SIGTERM", resolve));
await stop({ delay: Number(STOP_DELAY_MS) });
if (typeof store !== "string") await store.close();
process.exit();

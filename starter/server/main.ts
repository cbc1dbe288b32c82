/** `npm start`: the built application, on the cluster of KVORUM_URL or else on a node of its own. */
import { fileURLToPath } from "node:url";
import express from "express";
import { startOwnNode } from "./own-node.ts";
import { startServer } from "./server.ts";

const { KVORUM_URL, HOST, PORT = "3000", STOP_DELAY_MS = "0" } = process.env;

const store = KVORUM_URL || (await startOwnNode());
const pages = express.static(fileURLToPath(new URL("../page", import.meta.url)));
const { http, stop } = await startServer(store, pages);
http.listen(Number(PORT), HOST, () => console.log(`page: http://${HOST ?? "localhost"}:${PORT}`));

// npm passes Ctrl-C on, so the signal comes twice.
await new Promise((resolve) => process.on("SIGINT", resolve).on("SIGTERM", resolve));
await stop({ delay: Number(STOP_DELAY_MS) });
if (typeof store !== "string") await store.close();
process.exit();

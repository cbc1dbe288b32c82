/** A server in a process of its own. SIGTERM (on Windows, a message) drains it, as a deploy would. */
import { assignment } from "../web/process.ts";
import { settings } from "../web/run.ts";
import { type ServerOptions, startServer } from "./server.ts";
import { openStore } from "./store.ts";

const options = assignment<ServerOptions>();
const drain = await startServer(await openStore(settings().url), options);
await new Promise((resolve) => process.on("SIGTERM", resolve).on("message", resolve));
await drain();
process.exit();

/** `npm run example editor`: the site, and three servers as processes of their own. */
import { freePorts } from "../web/ports.ts";
import { Supervised } from "../web/process.ts";
import { closeOnSignal, settings } from "../web/run.ts";
import { HOST, listen } from "../web/site.ts";
import { createEditorSite, type Server } from "./site.ts";
import { openStore } from "./store.ts";

const NAMES = ["alder", "birch", "cedar"];
/** Longer than a lease, so that the documents of a dead server are seen to move. */
const DOWN_MS = 5000;

const store = await openStore(settings().url);
const servers: Server[] = [];
const site = createEditorSite(store.owners, servers);
const ports = await freePorts(NAMES.length);
const address = await listen(site, settings().port);
const origins = [address, address.replace(HOST, "localhost")];

for (const [i, name] of NAMES.entries()) {
  const url = `ws://${HOST}:${ports[i]}`;
  const child = new Supervised(new URL("process.js", import.meta.url), { name, url, origins }, DOWN_MS);
  servers.push({ name, url, child });
}
closeOnSignal(async () => {
  await Promise.all([site.close(), ...servers.map(({ child }) => child.stop())]);
  store.close();
});
console.log(`the editor: ${address}`);

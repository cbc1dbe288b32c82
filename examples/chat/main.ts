/** `npm run example chat`: a server, and the site with the page. */
import { connect } from "kvorum/client";
import { createReactSite } from "../web/react.ts";
import { closeOnSignal, CONNECT_MS, settings, START_MS } from "../web/run.ts";
import { listen, pageOf } from "../web/site.ts";
import { keyspaces } from "./chat.ts";
import { serve } from "./server.ts";

const { url, port } = settings();
const db = await connect(url, { keyspaces, ensure: true, openTimeout: START_MS, connectTimeout: CONNECT_MS });
const app = await serve(db);
const site = createReactSite(pageOf("chat", import.meta.url));
app.attach(site.server);
closeOnSignal(async () => {
  await app.close();
  await app.handOver();
  await site.close();
  db.close();
});
console.log(`the chat: ${await listen(site, port)}`);

/** A server of busy-day.mjs. It tells its parent when it is ready, and when it has lost a lease. */
import { openAccounts } from "./accounts.mjs";

const db = await openAccounts(process.argv[2]);
/** @param {string} status */
const onStatus = (status) => void (status === "joining" && process.send?.("fenced"));
const servers = [await db.accounts.serve({ onStatus }), await db.reports.serve({ onStatus })];
process.send?.("ready");
await new Promise((done) => process.once("disconnect", done));
await Promise.all(servers.map((server) => server.drain()));
db.close();

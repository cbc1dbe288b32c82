/** Connects to a cluster, with the login and the certificate authority that the command `kvorum` would use. */
import { createHash, timingSafeEqual } from "node:crypto";
import { readFileSync } from "node:fs";
import { hostname } from "node:os";
import { connect } from "kvorum-client";
import { RELEASE } from "../release.ts";
import { keyspaces } from "./app.ts";

/** The console and `kvorum object` show this as the owner of an object. */
export const serverName = `${hostname()}@${RELEASE}`.replace(/[^\w.@-]/g, "-").slice(-64);

/** Metrics name your objects, so they are only for requests that have METRICS_TOKEN as their bearer token. */
export function mayReadMetrics(authorization: string | null | undefined): boolean {
  const token = process.env.METRICS_TOKEN;
  const digest = (text: string) => createHash("sha256").update(text).digest();
  return !!token && timingSafeEqual(digest(authorization ?? ""), digest(`Bearer ${token}`));
}

export function connectTo(url = process.env.KVORUM_URL || "kvorum://127.0.0.1:7410") {
  const { KVORUM_USER: user, KVORUM_PASSWORD, KVORUM_PASSWORD_FILE: file, KVORUM_CA: ca } = process.env;
  const password = file ? readFileSync(file, "utf8").split(/\r?\n/)[0] : KVORUM_PASSWORD;
  return connect(url, {
    keyspaces,
    // Needs an administrator only while a keyspace is missing: npm run keyspaces.
    ensure: true,
    ...(user && { user }),
    ...(password && { password }),
    // Read for each connection, so that a change of authority needs no restart.
    ...(ca && { tls: () => ({ ca: readFileSync(ca) }) }),
  });
}

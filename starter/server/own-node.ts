/** The node of a server that has no cluster. Only this machine can reach it, and only with the password. */
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import type { EmbeddedNode } from "kvorum";

export async function startOwnNode(): Promise<EmbeddedNode> {
  const { createNode } = await import("kvorum").catch((cause: unknown) => {
    throw new Error("Set KVORUM_URL to a cluster, or install the development dependency kvorum.", { cause });
  });
  const folder = process.env.DATA_DIR || ".kvorum";
  const dataDir = resolve(folder, "production");
  const adminPasswordFile = resolve(folder, "admin.password");
  mkdirSync(dataDir, { recursive: true, mode: 0o700 });
  if (!existsSync(adminPasswordFile))
    writeFileSync(adminPasswordFile, `${randomBytes(18).toString("base64url")}\n`, { mode: 0o600 });

  // The HTTP port, which listens on loopback, serves the console and `kvorum backup`.
  const httpPort = Number(process.env.CONSOLE_PORT || 7401);
  const node = await createNode({ dataDir, adminPasswordFile, httpPort });
  // A node whose disk has failed serves nothing more, so let the process manager start it again.
  node.onFatal((error) => {
    console.error(error);
    process.exit(1);
  });
  console.log(`data: ${dataDir}`);
  console.log(`console: http://${node.addresses.http}, as admin with the password in ${adminPasswordFile}`);
  return node;
}

/** Creates a node's etcd engine. Its code is loaded only if endpoints are configured. */
import { readFileSync } from "node:fs";
import { createSecureContext } from "node:tls";
import { decodeText } from "../../core/text/text.ts";
import type { Logger } from "../../core/world.ts";
import type { NodeOptions } from "../../node/options.ts";
import type { ServerOptions } from "../options/table.ts";

/** Rejects when a file cannot be used. etcd itself is not asked: a node starts without it. */
export async function etcdEngine(
  { etcd, limits }: ServerOptions,
  log: Logger,
): Promise<Pick<NodeOptions, "openExternal">> {
  if (etcd.endpoints.length === 0) return {};
  const read = (option: "ca" | "cert" | "key" | "passwordFile"): string | undefined => {
    const file = etcd[option];
    return file === null
      ? undefined
      : blaming(`etcd.${option} (${file})`, () => decodeText(readFileSync(file)));
  };
  const pem = { ca: read("ca"), cert: read("cert"), key: read("key") };
  const settings = {
    endpoints: etcd.endpoints,
    prefix: etcd.prefix,
    timeout: etcd.timeout,
    secureContext: blaming("etcd.cert and etcd.key", () => createSecureContext(pem)),
    login:
      etcd.user === null ? null : { name: etcd.user, password: read("passwordFile")!.split(/[\r\n]/, 1)[0]! },
    maxWaiting: Math.ceil(limits.maxInFlight / 4),
    history: { bytes: limits.watchHistoryBytes, changes: limits.watchHistoryChanges },
  };
  const { EtcdEngine } = await import("./engine.ts");
  return { openExternal: (host) => new EtcdEngine(host, settings, log) };
}

function blaming<T>(option: string, make: () => T): T {
  try {
    return make();
  } catch (error) {
    throw new Error(`${option}: ${(error as Error).message}`, { cause: error });
  }
}

/** From an address to a database where there is nothing but HTTP: in web pages. */
import { KvorumError } from "../../core/errors.ts";
import type { ClientOptions, Database, Keyspaces } from "../connect.ts";
import { parseTarget, type Target } from "./address.ts";
import { type Common, openTransport, loginOf } from "./open-transport.ts";
import { dialWebSocket } from "./web-socket.ts";

export type WebConnectOptions<K extends Keyspaces> = ClientOptions<K> & Common;

/**
 * Connects to the cluster of which the nodes in `url` are a part, `http://host:port[,host:port…]` or the same with `https:`, checks that
 * its keyspaces are what is declared, and gives them to you, each with the methods of its type. The ports are those for HTTP. These nodes alone
 * are talked to: they ask the others. Pages of other origins need the nodes' `corsOrigins`.
 *
 * Rejects as `connect` does outside of browsers.
 */
export async function connectByWeb<const K extends Keyspaces = Record<never, never>>(
  url: string,
  options: WebConnectOptions<K>,
): Promise<Database<K>> {
  const target = parseTarget(url);
  if (target.web !== true) {
    const advice = "Use http:// or https:// with the address of a node's HTTP port";
    throw new KvorumError("bad-request", `A web page cannot open ${url.split(":")[0]}://. ${advice}.`);
  }
  return openByWeb(target, options);
}

export async function openByWeb<const K extends Keyspaces>(
  target: Target,
  options: WebConnectOptions<K>,
): Promise<Database<K>> {
  const { user, password } = loginOf(target, options);
  const login = password === undefined ? null : { user: user ?? "default", password };
  const dial = dialWebSocket(target.tls, login);
  return openTransport({ seeds: target.seeds, dial, seedsOnly: true }, options);
}

/** From an address to a database: the client over sockets. */
import { KvorumError } from "../../core/errors.ts";
import type { ClientOptions, Database, Keyspaces } from "../connect.ts";
import { directories } from "../directory/directory.ts";
import { parseTarget } from "./address.ts";
import { dialSocket } from "./attached-socket.ts";
import type { SocketAddress } from "./channel.ts";
import { openByWeb } from "./connect-web.ts";
import { type Common, loginOf, openTransport } from "./open-transport.ts";
import type { TlsOptions } from "./tls-options.ts";

export type ConnectOptions<K extends Keyspaces> = ClientOptions<K> &
  Common & {
    /** For `kvorums:`, as in Node's `tls.connect`: `ca`, and `cert` with `key` where the nodes want one. */
    readonly tls?: TlsOptions;
    /** Where a node is to be reached whose own address is this one: for forwarded ports and proxies. */
    readonly route?: (address: SocketAddress) => SocketAddress;
  };

/**
 * Connects to the cluster of which the nodes in `url` are a part, `kvorum://host:port[,host:port…]`, checks that its
 * keyspaces are what is declared, and gives them to you, each with the methods of its type. `http://host:port` is for what runs in web
 * pages, too: it goes through these nodes' HTTP ports.
 *
 * Rejects with `unreachable` when no node answers within `openTimeout`, `unauthenticated` when user and password do not fit,
 * `unknown-keyspace` or `contradiction` when the cluster's keyspaces are others. All of these are definite.
 */
export async function connect<const K extends Keyspaces = Record<never, never>>(
  url: string,
  given: ConnectOptions<K> = {},
): Promise<Database<K>> {
  const options: ConnectOptions<K> = { directories, ...given };
  const target = parseTarget(url);
  const { route, tls } = options;
  if (target.web === true) {
    if (route !== undefined || tls !== undefined)
      throw new KvorumError("bad-request", "The options tls and route are for kvorum:// and kvorums://.");
    return openByWeb(target, options);
  }
  const dial = dialSocket({ ...loginOf(target, options), ...(target.tls ? { tls: tls ?? {} } : {}) });
  return openTransport({ seeds: target.seeds, dial, ...(route === undefined ? {} : { route }) }, options);
}

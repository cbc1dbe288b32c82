/** `connect` for Node.js: the client over sockets. */
import { KvorumError } from "../../core/errors.ts";
import type { ClientOptions, Database, Keyspaces } from "../connect.ts";
import { directories } from "../directory/directory.ts";
import { parseTarget } from "./address.ts";
import { dialSocket } from "./attached-socket.ts";
import type { SocketAddress } from "./channel.ts";
import { openByWeb } from "./connect-web.ts";
import { stoppingAtBreakpoints } from "../process/breakpoints.ts";
import { type ConnectionOptions, loginOf, openTransport } from "./open-transport.ts";
import { systemClock } from "./system-clock.ts";
import type { TlsOptions } from "./tls-options.ts";

export type ConnectOptions<K extends Keyspaces> = ClientOptions<K> &
  ConnectionOptions & {
    /**
     * For `kvorums:`, as in Node's `tls.connect`: `ca`, and `cert` with `key` where the nodes want one. `{
     * ca: readFileSync("ca.crt") }` trusts a private certificate authority. A function is called for each new
     * connection, so that a running program can follow a change of authority.
     */
    readonly tls?: TlsOptions | (() => TlsOptions);
    /** Maps a node's advertised address to the one to dial, for forwarded ports and proxies. */
    readonly route?: (address: SocketAddress) => SocketAddress;
  };

/**
 * Connects to a cluster, checks that its keyspaces match the declarations, and returns them with the methods
 * of their types. `url` names some of its nodes: `kvorum://host:port[,host:port…]`. `http://host:port` goes
 * through the nodes' HTTP ports, and also works in web pages.
 *
 * Rejects with `unreachable` if no node answers within `openTimeout`, `unauthenticated` for a wrong user or
 * password, and `unknown-keyspace` or `contradiction` if the cluster's keyspaces differ. All of these are
 * definite.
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
  const login = loginOf(target, options);
  const dial = dialSocket({ ...login, ...(target.tls ? { tls: tls ?? {} } : {}) });
  return openTransport(
    { user: login.user, seeds: target.seeds, dial, ...(route === undefined ? {} : { route }) },
    options,
    stoppingAtBreakpoints(systemClock),
  );
}

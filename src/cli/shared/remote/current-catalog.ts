/** For commands that list or look up keyspaces, nodes or users: a node's catalog may be behind. */
import type { CliContext } from "../context.ts";
import { fetchCurrentStatus, nodeUrls, type Reached, reachNode, urlOfHost } from "./http-client.ts";

/** Bounds the wait in an outage, when no node can confirm its catalog. */
const MAX_OTHERS = 4;

/**
 * A node whose catalog is current; failing that, with a note, the first one that answers. `keyspace`: as in
 * `reachNode`.
 */
export async function reachCurrent(
  flag: string | undefined,
  { env, stderr }: Pick<CliContext, "env" | "stderr">,
  keyspace?: string,
): Promise<Reached> {
  const first = await reachNode(nodeUrls(flag, env), keyspace);
  const { id, name, cluster, nodes } = first.status;
  const confirmed = async (url: string): Promise<Reached> => {
    const status = await fetchCurrentStatus(url);
    // Behind forwarded ports, a node's advertised address may lead to another cluster.
    if (status.cluster !== cluster) throw new Error(`${url} is of another cluster`);
    return { url, status };
  };
  const others = nodes.filter((node) => node.id !== id && node.http !== "").slice(0, MAX_OTHERS);
  return confirmed(first.url)
    .catch(() => Promise.any(others.map(({ http }) => confirmed(urlOfHost(http)))))
    .catch(() => {
      stderr.write(`note: no majority confirms what ${name} knows, so it may be out of date\n`);
      return first;
    });
}

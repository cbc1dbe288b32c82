/** The state of a whole cluster, asked of each node over HTTP. */
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeStatus } from "../../../api/status.ts";
import { isCertificateRefused } from "../../../core/text/tls-problems.ts";
import { findBehind, withBehind } from "../../../node/report/caught-up.ts";
import {
  assembleView,
  type ClusterView,
  type NodeView,
  unjoined,
} from "../../../node/report/cluster-view.ts";
import { isUnknownHost, whyUnreachable } from "./endpoint-probe.ts";
import { fetchStatus, lookUp, reachNode, urlOfHost } from "./http-client.ts";
import { remote } from "./login.ts";

/** The view by which health is judged. */
export async function healthView(urls: readonly string[]): Promise<ClusterView> {
  const view = await clusterView(urls, { withWaitingWork: true });
  return withBehind(view, await findBehind(view, () => clusterView(urls), sleep));
}

/** Asks one node for the list of nodes, then all the others at once. Throws when no node answers. */
export async function clusterView(
  urls: readonly string[],
  { withWaitingWork = false } = {},
): Promise<ClusterView> {
  let reached = await reachNode(urls);
  if (withWaitingWork && reached.status.ready)
    reached = { ...reached, status: (await lookUp(reached.url, "/v1/status?waiting=true")) as NodeStatus };
  const nodes = await Promise.all(
    reached.status.nodes.map(async (info): Promise<NodeView> => {
      if (info.id === reached.status.id) return { info, status: reached.status, problem: null };
      try {
        return { info, status: await fetchStatus(urlOfHost(info.http)), problem: null };
      } catch (error) {
        const view = { info, status: null, problem: whyUnreachable(error) };
        if (info.up && isUnknownHost(error)) return { ...view, unresolved: true };
        // Behind published ports no node's name resolves, so that is not why this one is missing.
        if (isUnknownHost(error) && remote().ports?.published.size)
          return { ...view, problem: "unreachable" };
        return isCertificateRefused(error) ? { ...view, certificateRefused: true } : view;
      }
    }),
  );
  if (nodes.length === 0) nodes.push(unjoined(reached.status, new URL(reached.url).host));
  return assembleView(reached, nodes);
}

/** Connects `ViewManager` to the node's replicas. */
import { SYSTEM_GROUP } from "../../../core/ids.ts";
import type { NodeContext } from "../../context.ts";
import { encodeJsonFrame } from "../../network/peers/frames.ts";
import type { OrderedReplica } from "../../replicas/log/ordered-replica.ts";
import { ViewManager, type ViewsHost } from "./views.ts";

interface Disks extends Pick<ViewsHost, "givesWay" | "ownDelay"> {
  /** This node's disk is slow, so it cannot expect more of the others. */
  isSlow(): boolean;
}

export function openViews(context: NodeContext, { givesWay, ownDelay, isSlow }: Disks): ViewManager {
  const { replicas, table, send, change } = context;
  const system = (): OrderedReplica | undefined => replicas.ordered(SYSTEM_GROUP);
  return new ViewManager({
    ...context,
    catalog: () => table().catalog,
    systemLeader: () => system()?.leader ?? null,
    askLeadership: (done) => {
      const replica = system();
      if (replica?.isReady !== true) {
        done(null);
        return;
      }
      // A leader without a lease gets one by finding out that it still leads.
      replica.askLeadership((until) => (until === null ? replica.askLeadership(done) : done(until)));
    },
    failed: () => [...replicas.all()].filter(({ failure }) => failure !== null).map(({ group }) => group),
    givesWay,
    ownDelay,
    stalled: () =>
      [...replicas.all()].flatMap((replica) =>
        replica.kind === "ordered" && replica.failure === null && !isSlow()
          ? (replica.machine.stalledMembers?.() ?? []).map((node) => ({ group: replica.group, node }))
          : [],
      ),
    send: (to, message) => {
      // If the leader is not there any more, the system group has to find out.
      if (message.type === "renew") system()?.wake();
      send(to, encodeJsonFrame("lease", message));
    },
    change: (command, done) => change(command, (result) => done(result.ok)),
    onLease: () => {
      for (const replica of replicas.all()) replica.onLease();
    },
  });
}

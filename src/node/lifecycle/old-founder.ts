/**
 * Tells the operator at the first upgraded node that the founder, which still runs an older release, will need the
 * cluster's id. The upgrade would otherwise stop at its last node.
 */
import type { NodeStatus } from "../../api/status.ts";
import { PEER_VERSION } from "../../core/world.ts";
import { type CatalogNode, clusterVersion } from "../catalog/state.ts";
import { missingClusterId, MissingStep } from "../cluster/safeguards.ts";
import type { Inquiries } from "../network/peers/inquiries.ts";
import { askEach } from "../network/peers/questions.ts";
import type { Running } from "../running/running.ts";

const RETRY_MS = 200;
/** Together longer than a member waits between two attempts to reach another. */
const RETRIES = 10;

export function checkOldFounder(
  running: Running,
  inquiries: Inquiries,
  done: (missing: MissingStep | null) => void,
  retries = RETRIES,
): void {
  const { identity, context } = running;
  const { safeguards, clusterId, hasEphemeralPort } = context.options;
  const { catalog } = context.table();
  // All other members of such a founder have joined. One that has the id shows that the operator knows.
  const isConcerned = identity.served === true && !identity.founding && clusterId === undefined;
  if (safeguards === undefined || hasEphemeralPort === true || !isConcerned) return done(null);
  if (clusterVersion(catalog) >= PEER_VERSION) return done(null);
  const others = catalog.nodes.filter(({ id }) => id !== identity.node);
  if (retries > 0 && !others.every(({ id }) => context.isUp(id))) {
    context.clock.setTimer(RETRY_MS, () => checkOldFounder(running, inquiries, done, retries - 1));
    return;
  }
  askEach<CatalogNode, NodeStatus>(
    others,
    ({ id }, answer) => inquiries.ask(id, "status", null, answer),
    (answers) => {
      const founder = [...answers.values()].find(({ loneFounder }) => loneFounder === true);
      if (founder === undefined) return done(null);
      const advice = `Add \`--cluster-id ${identity.cluster}\` (the option clusterId) to the options of all nodes, and start this one again.`;
      done(new MissingStep(missingClusterId(founder.name, identity.cluster).message, advice));
    },
  );
}

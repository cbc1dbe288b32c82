/** Commands work with nodes of 1.3.0 and later, in a cluster that has reached their version. */
import type { Command } from "commander";
import type { NodeStatus } from "../../../api/status.ts";
import { ERRORS } from "../../../core/errors.ts";
import { OLDEST_PEER_VERSION } from "../../../core/world.ts";
import { retry } from "../../../io/world/retry.ts";
import { upgradeText } from "../../../node/report/upgrade.ts";
import { CliError } from "../failure.ts";

/** Nodes that have just been started raise the version within moments. */
const WAIT_MS = 5000;

/** With these, an operator sees what the upgrade waits for, and removes that. */
const FOR_UPGRADES = ["status", "doctor", "upgrade", "members", "node", "quarantine", "certs"];

/** These would approve of the restart that ends a hold for good. */
const FOR_RESTARTS = ["ok-to-stop", "restart"];

export const helpsToUpgrade = (command: Command): boolean =>
  command.parent?.parent
    ? !FOR_RESTARTS.includes(command.name()) && helpsToUpgrade(command.parent)
    : FOR_UPGRADES.includes(command.name());

/** Such a node lacks routes and fields that the commands rely on. Before 0.4.0, it has no `upgrade`. */
export function refuseOldRelease(status: NodeStatus): NodeStatus {
  const { name, version, upgrade } = status;
  if (upgrade === undefined ? !/^0\.[1-3]\./.test(version) : upgrade.nodeVersion >= OLDEST_PEER_VERSION)
    return status;
  throw new CliError(
    `${name} runs ${version}, and this command needs 1.3.0 or later`,
    "Upgrade the cluster to 1.4.0 first, with that release's command, or stop all nodes and start this version on each.",
  );
}

const isBelowFloor = ({ upgrade }: NodeStatus): boolean =>
  upgrade !== undefined && upgrade.clusterVersion < OLDEST_PEER_VERSION;

/** Refuses `what` while the cluster is below a version that is later than the floor. */
export function requireVersion({ upgrade }: NodeStatus, version: number, what: string): void {
  if (upgrade !== undefined && upgrade.clusterVersion >= version) return;
  throw new CliError(
    `upgrade-pending: ${what} needs cluster version ${version}; nothing was done`,
    ERRORS["upgrade-pending"].hint,
  );
}

/** Asks for a node's status until its cluster has reached the floor, and fails if it does not do so soon. */
export async function atFloor(ask: () => Promise<NodeStatus>): Promise<NodeStatus> {
  const status = await retry(ask, (each) => !isBelowFloor(each), { timeoutMs: WAIT_MS });
  const { name, ready, obstacle, upgrade } = status;
  const pending = (advice: string): CliError =>
    new CliError(
      `upgrade-pending: this command needs cluster version ${OLDEST_PEER_VERSION}; nothing was done`,
      advice,
    );
  if (obstacle?.problem === "upgrade-pending") throw pending(`${name} waits for ${obstacle.reason}.`);
  // Only 1.3.0 and 1.4.0 serve such a cluster. A node that is not ready may still be replaying its catalog.
  if (ready && isBelowFloor(status))
    throw pending(
      `${upgradeText(upgrade!)} Upgrade and start every node, and end a hold with \`kvorum upgrade finish\`.`,
    );
  return status;
}

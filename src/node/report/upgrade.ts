/** The state of an upgrade in words, for the command line and the console. */
import type { UpgradeStatus } from "../../api/upgrade.ts";
import { OLDEST_PEER_VERSION } from "../../core/world.ts";
import { listOf } from "./phrases.ts";

const SAME_VERSION = "Nodes can change between all releases that have this cluster version, also back.";

export function upgradeText({
  state,
  clusterVersion,
  nodeVersion,
  waitsFor,
  committed,
}: UpgradeStatus): string {
  const upgrade = `The upgrade from cluster version ${clusterVersion} to ${nodeVersion}`;
  const missing = waitsFor.length === 0 ? "" : ` Down or not upgraded: ${listOf(waitsFor)}.`;
  switch (state) {
    case "none":
      return `The cluster version is ${clusterVersion}, and no upgrade of it is under way. ${SAME_VERSION}`;
    case "next-held":
      return `The next upgrade is held at cluster version ${clusterVersion}. ${SAME_VERSION}`;
    case "mixed":
      return clusterVersion < OLDEST_PEER_VERSION
        ? `${upgrade} becomes final after the last node. Until then, nodes of 2.0.0 and later serve no clients.${missing}`
        : `${upgrade} becomes final after the last node, unless it is held.${missing}`;
    case "held": {
      const except =
        committed.length === 0 ? "" : ` (${listOf(committed)} only with an empty data directory)`;
      const end =
        clusterVersion < OLDEST_PEER_VERSION ? " The first node of 2.0.0 or later makes it final." : "";
      return `${upgrade} is held: nodes can go back${except}, and new features wait.${end}${missing}`;
    }
    case "finishing":
      return `${upgrade} is finishing.${missing}`;
  }
}

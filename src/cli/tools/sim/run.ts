/** Runs a simulation of any kind. Swarms and subscribers need code of the server, which only this layer can give them. */
import { PassThrough } from "node:stream";
import type { Logger } from "../../../core/world.ts";
import type { Node } from "../../../node/node.ts";
import { Security } from "../../../server/security/security.ts";
import { trySimulationWithApplication } from "../../../sim/simulate-application.ts";
import type { SimulationOptions, SimulationResult } from "../../../sim/simulate.ts";
import type { LogIn } from "../../../sim/swarm/features/users.ts";
import { trySwarm } from "../../../sim/swarm/swarm.ts";
import { simulatedBackups } from "./backups.ts";
import { channelEndpoints } from "./endpoints.ts";
import { SimulatedFollowing } from "./following.ts";

export const runSimulation = (options: SimulationOptions): Promise<SimulationResult> =>
  options.swarm === undefined
    ? trySimulationWithApplication(options, channelEndpoints)
    : trySwarm(options, simulatedBackups, simulatedLogins(), (scene) => new SimulatedFollowing(scene));

const ignore = (): void => undefined;
const SILENT: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };

/** Holds users to their limits at simulated nodes, with the server's code. Passwords and sockets are left out. */
function simulatedLogins(): LogIn {
  const servers = new WeakMap<Node, Security>();
  return async (node, user) => {
    const security = servers.get(node) ?? new Security({ node, log: SILENT });
    servers.set(node, security);
    const quota = security.quotas.get(user);
    const socket = new PassThrough();
    if (quota === undefined || !(await quota.logIn(socket))) return null;
    return { turn: (bytes) => quota.turn(socket, bytes, 1), close: () => quota.release(socket) };
  };
}

/**
 * Directories: clients look up, move and share keys, and drain and report servers. They also join as servers
 * that never renew, and write with long-expired tokens. In a simulation, servers with the typed client's real
 * logic join them.
 */
import * as directoryCalls from "../../api/types/directory/calls.ts";
import type { DirectoryCall } from "../../api/types/directory/calls.ts";
import { MIN_TTL_MS } from "../checkers/features/leases.ts";
import { checkOwners } from "../checkers/features/owners.ts";
import type { HistoryValue } from "../history/event.ts";
import { fencedWrite } from "../typed/contender.ts";
import { KeyServer, SERVER_NAMES } from "../typed/key-server.ts";
import { readList } from "./leases.ts";
import {
  type MakeWorkload,
  numberedKeys,
  pick,
  type PlannedOperation,
  commandOf,
  operationOf,
} from "../operations/workload.ts";

export const directory: MakeWorkload = (prefix) => {
  const name = `${prefix}rooms`;
  const keys = numberedKeys(prefix, 4);
  const tokens = new Map<string, number[]>(keys.map((key) => [key, []]));
  let vacant = false;

  const planned = <R>(
    key: string,
    call: DirectoryCall<R>,
    output: (reply: R) => HistoryValue = () => null,
  ): PlannedOperation =>
    operationOf(call.name.split(".")[1]!, key, null, commandOf(name, call), (reply) =>
      output(call.decode(reply)),
    );

  const lookup = (key: string): PlannedOperation =>
    planned(key, directoryCalls.lookup([key]), (found) => {
      const { owners } = found.keys[0]!;
      vacant = owners.length === 0;
      tokens.get(key)!.push(...owners.map(({ token }) => token));
      return owners.map(({ token, shared, lease }) => [token, shared, lease]);
    });

  return {
    name: "directory",
    model: null,
    keys,
    pause: 120,
    plan(random, unique) {
      const [key, server, roll] = [pick(random, keys), pick(random, SERVER_NAMES), random.next()];
      const recent = tokens.get(key)!.slice(-4);
      if (roll < (vacant ? 0.2 : 0.01))
        return planned(key, directoryCalls.join({ url: `mute${unique}`, ttl: MIN_TTL_MS, shares: true }));
      if (roll < 0.5 || recent.length === 0) return lookup(key);
      if (roll < 0.7) return fencedWrite(key, pick(random, recent), unique, name);
      // The first key is shared and never moved, which would be refused.
      if (roll < 0.88)
        return planned(
          key,
          key === keys[0] ? directoryCalls.share(key, pick(random, [1, 1, 2, 3])) : directoryCalls.move(key),
        );
      if (roll < 0.92)
        return planned(key, directoryCalls.report(server, `c${unique}`, { zone: `z${unique}` }));
      if (roll < 0.97)
        return planned(key, roll < 0.94 ? directoryCalls.drain(server) : directoryCalls.resume(server));
      return planned(key, directoryCalls.rebalance());
    },
    actor: (context) => new KeyServer(context, name, keys),
    lastRead: readList,
    verdicts: (operations, { clocksApart }) => [checkOwners(operations, clocksApart)],
  };
};

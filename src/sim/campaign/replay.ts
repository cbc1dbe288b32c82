/** Builds the command line that replays a simulation. */
import type { Strike } from "../faults/schedule.ts";
import type { SimulationOptions } from "../simulate.ts";

export function describeReplay(options: SimulationOptions): string {
  const { seed, nodes, workload, mix, clients, duration, keep, replication, shards } = options;
  const parts = [
    "npm run sim --",
    `--seed ${seed}`,
    `--nodes ${nodes}`,
    options.swarm ? `--swarm ${options.swarm.join(",")}` : `--workload ${options.application ?? workload}`,
    `--mix ${mix}`,
    `--clients ${clients}`,
    `--seconds ${duration / 1000}`,
    `--replication ${replication}`,
    `--shards ${shards}`,
    `--link ${options.realLink === true ? "real" : "model"}`,
  ];
  if (options.quorum !== undefined) {
    const { r, w, sloppy } = options.quorum;
    if (r !== undefined) parts.push(`--r ${r}`);
    if (w !== undefined) parts.push(`--w ${w}`);
    if (sloppy === true) parts.push("--sloppy");
  }
  if (options.ack !== undefined) parts.push(`--ack ${options.ack}`);
  if (options.answer !== undefined) parts.push(`--answer ${options.answer}`);
  if (options.order !== undefined) parts.push(`--order ${options.order}`);
  if (options.callAck !== undefined) parts.push(`--call-ack ${options.callAck}`);
  if (options.mesh !== undefined) parts.push(`--mesh ${options.mesh}`);
  if (options.placement !== undefined) parts.push(`--placement ${options.placement}`);
  if (options.countFrom !== undefined) parts.push(`--count-from ${options.countFrom}`);
  if (options.reshard === true) parts.push("--reshard");
  if (options.migrate !== undefined) parts.push(`--migrate ${options.migrate.join(",")}`);
  if (options.readers !== undefined) parts.push(`--readers ${options.readers}`);
  if (options.faults !== undefined) parts.push(`--faults ${options.faults.join(",")}`);
  if (options.schedule !== undefined) parts.push(`--crash-at ${describeCrash(options.schedule)}`);
  if (keep !== undefined) parts.push(`--strikes ${keep.length === 0 ? "none" : keep.join(",")}`);
  return parts.join(" ");
}

/** `boundary:12`: the only strike of a schedule made by `crashSchedule`. */
function describeCrash([strike]: readonly Strike[]): string {
  return strike === undefined ? "" : `${strike.fault.replace("crash-at-", "")}:${strike.amount}`;
}

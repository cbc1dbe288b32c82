/** Bugs of the node around the protocol: requests, identity, expiry, the catalog. */
import type { PlantedBug } from "../bug.ts";

export const NODE_BUGS: readonly PlantedBug[] = [
  {
    name: "persisted-before-append",
    breaks: "The node tells its replicas that records are durable when it hands them to the log.",
    file: "persister.ts",
    find: `this.#inFlight = batch;`,
    replace: `this.#inFlight = batch;\n    for (const { sink, id } of batch.writes.splice(0)) this.#host.clock.defer(() => sink.onPersisted(id));`,
    scenarios: ["power-failures"],
  },
  {
    name: "wrong-clock-stamps",
    breaks: "A node goes by its machine's clock, however far that is from the others'.",
    file: "cluster-clock.ts",
    find: `if (this.#agree(wall, steady)) return wall;`,
    replace: `return wall;`,
    scenarios: ["clock-leaps"],
  },
  {
    name: "log-time-stays-ahead",
    breaks: "A log time that a wrong clock has taken ahead is never set back.",
    file: "shard-applier.ts",
    find: `if (!this.#host.isLeader() || !this.#host.mayRewind()) return;`,
    replace: `if (this.logTime > 0) return;`,
    scenarios: ["lone-clock-leaps"],
  },
  {
    name: "repeated-request-done-twice",
    breaks: "A forwarded write whose frame comes twice is done twice.",
    file: "seen-requests.ts",
    find: `if (id <= seen.highest - WINDOW || ids.has(id)) return false;`,
    replace: `if (id <= seen.highest - WINDOW) return false;`,
    scenarios: ["unnumbered-counters"],
  },
  {
    name: "retry-after-indefinite-failure",
    breaks: "A write of which nobody knows whether it was done is tried again: it may be done twice.",
    file: "router.ts",
    find: `(!write || isNumbered || operation.envelope !== undefined) && RETRIED_IF_REPEATABLE.has(error)`,
    replace: `RETRIED_IF_REPEATABLE.has(error)`,
    scenarios: ["unnumbered-counters"],
  },
  {
    name: "lost-leader-is-definite",
    breaks: "A write that was sent to a leader which then fell silent is answered as surely not done.",
    file: "router.ts",
    find: `forward.request.fail(forward.request.exposed ? "unknown" : "not-leader");`,
    replace: `forward.request.fail("not-leader");`,
    scenarios: ["unnumbered-counters"],
  },
  {
    name: "timeout-is-definite",
    breaks: "A write that ran out of time is answered as surely not done, though it may have been ordered.",
    file: "submitter.ts",
    find: `if (request.exposed) request.giveUp("timeout",`,
    replace: `if (request.exposed) request.giveUp("no-leader",`,
    scenarios: ["late-commits", "partitions"],
  },
  {
    name: "replies-shifted",
    breaks: "When commands of one batch are answered, each gets the reply of its neighbour.",
    file: "writes.ts",
    find: `request.succeed(replies[i]!, seen)`,
    replace: `request.succeed(replies[(i + 1) % replies.length]!, seen)`,
    scenarios: ["counters"],
  },
  {
    name: "acknowledged-when-proposed",
    breaks: "A SET is answered as soon as the leader has proposed it.",
    file: "writes.ts",
    find: `this.#replica.step({ type: "propose", id, command, barrier, ...choice });`,
    replace: `this.#replica.step({ type: "propose", id, command, barrier, ...choice });
    for (const request of this.#proposals.get(id)?.requests ?? [])
      if (request.operation.spec?.name === "set") request.succeed(null, 0);`,
    scenarios: ["power-failures", "partitions"],
  },
  {
    name: "lost-disk-keeps-its-id",
    breaks:
      "A node that lost its disk gets its old identity again, and with it votes that it does not remember.",
    file: "formation.ts",
    find: `? identity.members.find((candidate) => candidate.name === name && candidate.instance === instance)`,
    replace: `? identity.members.find((candidate) => candidate.name === name && instance.length > 0)`,
    scenarios: ["wipes"],
  },
  {
    name: "hash-differs-on-one-node",
    breaks: "One node computes the shard of a key by another function than the others.",
    file: "lifecycle.ts",
    find: `this.#state.table = new RoutingTable(catalog, this.#closedKeys.follow(catalog));`,
    replace: `const table = (this.#state.table = new RoutingTable(catalog, this.#closedKeys.follow(catalog)));
    const groupOfKey = table.groupOfKey.bind(table);
    if (this.#state.running?.identity.node === 3)
      table.groupOfKey = (keyspace, key) =>
        keyspace.groups[(keyspace.groups.indexOf(groupOfKey(keyspace, key)) + 1) % keyspace.shards]!;`,
    scenarios: ["partitions"],
  },
];

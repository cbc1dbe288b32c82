/** A node's memory follows the present nodes and keyspaces, however many came and went. */
import { expect, test } from "vitest";
import { census } from "./census.testkit.ts";
import { Growth } from "./cluster/growth.testkit.ts";

const REPLICATIONS = ["raft", "paxos", "primary", "chain", "active", "quorum", "gossip"] as const;

/** What grows in so short a story, but has a fixed limit or is cut with the log. */
const BOUNDED = [
  "catalog.dropped.names",
  "catalog.removed",
  "ConfigurationHistory.#steps",
  "DeltaReplica.#entries",
  "History.#gaps",
  "Leaderships.#seats",
  "Log.#entries",
  "NodeSession.#replies",
  "NodeSessions.#sessions",
  "Recent.#samples",
  "ReplicationDelay.#times",
  "RumorMonger.#removed",
  "SeenRequests.#peers[].ids",
  "StateStore.#destroyed",
  "TermHistory.#runs",
  "Timeline.",
];

/** What keeps a few bytes for each former node. A causal context has to, or deleted data could come back. */
const PER_FORMER_NODE = [
  "Meta.#context",
  "DeltaReplica.#unreachable",
  "HintedHandoff.#unreachableSince",
  "Demand.#counts",
  "PaxosContext.unreachable",
];

function use(story: Growth, suffix: string): void {
  const asked = story.cluster.hosts.flatMap(({ name }) =>
    REPLICATIONS.flatMap((replication) => [
      story.ask(name, `set ${replication}${suffix}:${name.length > 2 ? "guest" : name} v`),
      story.ask(name, `get ${replication}${suffix}:absent`),
    ]),
  );
  expect(new Set(story.answers(asked))).toEqual(new Set(["OK", null]));
}

function create(story: Growth, suffix: string): void {
  for (const replication of REPLICATIONS)
    story.createKeyspace({ name: replication + suffix, replication, shards: 1 });
  story.settle();
}

/** Replaces the third node, and uses a keyspace of each protocol from its creation to its drop. */
function age(story: Growth, round: number): void {
  const old = story.cluster.hosts[2]!;
  story.add(`guest${round}`);
  expect(story.admin("n1", { type: "node-remove", node: old.name })).toMatchObject({ ok: true });
  story.eventually("the removal", () => story.statusOf("n1").nodes.length === 3);
  story.cluster.retire(old);
  create(story, `-${round}`);
  for (const suffix of ["", `-${round}`]) use(story, suffix);
  for (const replication of REPLICATIONS)
    expect(story.admin("n1", { type: "keyspace-drop", name: `${replication}-${round}` })).toMatchObject({
      ok: true,
    });
  story.pass(70_000);
}

test("a node forgets replaced nodes and dropped keyspaces in all its maps, sets and lists but the known ones", () => {
  const story = new Growth({});
  create(story, "");
  const counts = [1, 2, 3, 4].map((round) => {
    age(story, round);
    return census([story.host("n1").node, story.host("n2").node]);
  });
  const growing = [...counts.at(-1)!.keys()]
    .map((place) => ({ place, sizes: counts.map((each) => each.get(place) ?? 0) }))
    .filter(({ sizes }) => sizes.every((size, i) => i === 0 || size > sizes[i - 1]!));
  expect(growing.length, "the census reaches what is known to grow").toBeGreaterThan(0);
  const unbounded = growing.filter(
    ({ place }) => ![...BOUNDED, ...PER_FORMER_NODE].some((part) => place.includes(part)),
  );
  expect(unbounded.map(({ place, sizes }) => `${place}: ${sizes.join(" ")}`)).toEqual([]);
});

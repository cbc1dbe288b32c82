/** Quorum reads that come together, at real nodes in virtual time. */
import { expect, test, vi } from "vitest";
import type { AdminRequest } from "../../../api/admin.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { Trace } from "../../../data/merging/index.ts";
import { DEFAULT_QUORUM_OPTIONS, type QuorumOptions } from "../../../protocols/quorum/index.ts";
import { Story } from "../../../sim/stories.testkit.ts";
import { partitions } from "../../../sim/world/network-faults.ts";
import { MergingReplica } from "./merging-replica.ts";
import { type QuestionParts, QuorumReads, type QuorumRead } from "./questions.ts";

/** Without anti-entropy: what a replica has missed only reads bring. */
class Reading extends Story {
  constructor(options: Partial<QuorumOptions> = {}) {
    super({ defaultShards: 1, node: { merging: { interval: 1e8, maxInterval: 1e8, ...options } } });
    const quorum = { r: 2, w: 2, sloppy: false };
    this.createKeyspace({ name: "q", replication: "quorum", shards: 1, quorum });
    this.pass(3000);
  }

  get replica(): MergingReplica {
    const node = this.host("n1").node!;
    return node.running!.replicas.get(node.keyspaces()[1]!.shardList[0]!.group) as MergingReplica;
  }

  writeWithoutN1(...commands: readonly string[]): void {
    this.cluster.network.partition(partitions.halves(["n1"], ["n2", "n3"]));
    this.pass(5000);
    for (const command of commands) this.do("n2", command);
    this.pass(2 * DEFAULT_QUORUM_OPTIONS.writeTimeout);
    const { appliedIndex } = this.replica;
    // Replicas that have reconnected would exchange their data at once.
    const exchanges = vi.spyOn(MergingReplica.prototype, "exchangeWith").mockImplementation(() => undefined);
    this.cluster.network.heal();
    this.pass(5000);
    exchanges.mockRestore();
    expect(this.replica.appliedIndex).toBe(appliedIndex);
  }

  /** At n1, in one turn. `questions`: the R of each that its machine was given. */
  read(commands: readonly string[], r = (_at: number) => 2): { answers: unknown[]; questions: number[] } {
    const step = vi.spyOn(this.replica.machine, "step");
    const asked = commands.map((command, at) => this.ask("n1", command, { quorum: r(at) }));
    this.answers(asked);
    const questions = step.mock.calls.flatMap(([, input]) => (input.type === "read" ? input.r! : []));
    step.mockRestore();
    return { answers: asked.map(({ answer }) => answer), questions };
  }
}

const numbers = (length: number): string[] => Array.from({ length }, (_, at) => String(at));

test("short quorum reads share one query, and run once if the replicas agree", () => {
  const story = new Reading();
  for (const n of numbers(20)) story.do("n2", `set q:${n} ${n}`, { quorum: 3 });
  const runs = vi.spyOn(story.replica.state, "read");
  const { appliedIndex } = story.replica;
  const keys = [...numbers(20).toReversed(), "1", "1"];
  expect(story.read(keys.map((n) => `get q:${n}`))).toEqual({ answers: keys, questions: [2, 2] });
  expect(runs).toHaveBeenCalledTimes(keys.length);
  expect(story.replica.appliedIndex).toBe(appliedIndex);
});

test("each read in a shared query sees acknowledged writes that its replica missed", () => {
  const story = new Reading();
  for (const key of ["a", "b", "c"]) story.do("n2", `set q:${key} old`, { quorum: 3 });
  story.writeWithoutN1("set q:b new", "del q:c", "incr q:d", "sadd q:s m");
  const { answers, questions } = story.read(["get q:a", "get q:b", "get q:c", "get q:d", "sismember q:s m"]);
  expect(answers).toEqual(["old", "new", null, "1", 1]);
  expect(questions).toEqual([2]);
});

test("each read asks its own number of replicas, whatever concurrent reads ask for", () => {
  const reads = numbers(4).map((n) => `get q:${n}`);
  expect(new Reading().read(reads, (at) => (at < 2 ? 2 : 3)).questions).toEqual([2, 3]);
});

test("reads of different states do not share a digest", () => {
  let index = 1;
  const runRead = vi.fn();
  const parts = {
    state: { describe: (trace: Trace) => trace.points },
    access: { queueRead: vi.fn(), runRead },
    appliedIndex: () => index,
    newRequest: () => index,
  };
  const questions = new QuorumReads(parts as unknown as QuestionParts, vi.fn());
  for (const address of ["a", "b", "c"]) {
    if (address === "c") index++;
    const trace = new Trace();
    trace.point(address);
    questions.add({} as QuorumRead, 2, trace, false);
  }
  expect(runRead.mock.calls.map(([points]) => points)).toEqual([["a", "b"]]);
});

test("reads of ranges and of long values ask alone, and a long reply is made again", () => {
  const story = new Reading();
  const long = "x".repeat(20_000);
  for (const write of [`set q:long ${long}`, "sadd q:s m"]) story.do("n2", write, { quorum: 3 });
  const runs = vi.spyOn(story.replica.state, "read");
  const read = story.read(["get q:a", "get q:long", "scard q:s", "get q:b"]);
  expect(read).toEqual({ answers: [null, long, 1, null], questions: [2, 2, 2] });
  expect(runs).toHaveBeenCalledTimes(5);
});

test("reads whose answers do not fit into one message ask again alone; one that is too long by itself fails", () => {
  const story = new Reading({ maxAnswerBytes: 1500 });
  const value = "x".repeat(1000);
  story.writeWithoutN1(...numbers(4).map((n) => `set q:${n} ${value}`));
  expect(story.read(["get q:0", "get q:1"])).toEqual({ answers: [value, value], questions: [2, 2, 2] });
  expect(story.read(["mget q:2 q:3"]).answers).toEqual([expect.stringContaining("exceeds its limit")]);
});

test.each([12, PEER_VERSION])(
  "at cluster version %i, a new keyspace is sloppy only if it chooses so",
  (peerVersion) => {
    const story = new Story({ peerVersion, defaultShards: 1 });
    const ask = (request: AdminRequest) => story.admin("n2", request);
    story.createKeyspace({ name: "plain", replication: "quorum", shards: 1 });
    story.createKeyspace({ name: "chosen", replication: "quorum", shards: 1, quorum: { sloppy: true } });
    story.createKeyspace({ name: "moved", shards: 1 });
    const planned = ask({
      type: "keyspace-create",
      spec: { name: "planned", replication: "quorum" },
      dryRun: true,
    });
    expect(JSON.stringify(planned)).toContain("w 2, strict");
    for (const name of ["chosen", "moved"])
      expect(ask({ type: "migration-start", name, to: { replication: "quorum" } })).toMatchObject({
        ok: true,
      });
    const sloppy = (name: string) =>
      story.statusOf("n1").keyspaces.find((each) => each.name === name)!.quorum?.sloppy;
    story.until("the migration", () => sloppy("moved") !== undefined);
    expect(["plain", "chosen", "moved"].map(sloppy)).toEqual([false, true, false]);
  },
);

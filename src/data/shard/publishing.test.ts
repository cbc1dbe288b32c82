import { describe, expect, test } from "vitest";
import { binaryString } from "../../core/bytes.ts";
import { SINCE } from "../../core/versions.ts";
import { call, plain, Shard } from "../data.testkit.ts";
import { NOT_PUBLISHED } from "../engine/state/publications.ts";
import { attemptId, VERDICT } from "../engine/log/transaction-steps.ts";
import { groupId, nodeId } from "../../core/ids.ts";
import { NO_CLAIM } from "../engine/transactions/holds.ts";
import { evaluate, failure, placed } from "../scripts/scripts.testkit.ts";

const publishing = (text: string, rest = "") =>
  placed(["eval", `redis.call('publish', 'c', '${text}') ${rest}`, 0]);

/** The messages of the last batch. */
const published = ({ machine }: Shard): string[] =>
  machine.publications.ofBatch.flatMap(({ messages }) => messages.map(([, text]) => binaryString(text)));

describe("a shard's messages", () => {
  test("have growing numbers, each of which names the one before, also over a restart and a new history", () => {
    const shard = new Shard();
    const outcomes = shard.write(publishing("a"), call("set", "k", 1), publishing("b")).map(plain);
    const [a, b] = shard.machine.publications.ofBatch;
    expect([outcomes[0], outcomes[2]]).toEqual([a, b].map((each) => [null, true, each!.number, []]));
    expect([a!.previous.number, b!.previous]).toEqual([0, { number: a!.number, time: shard.time }]);

    const restarted = new Shard(shard.records.snapshot(), shard.machine.encodeMeta());
    restarted.write(call(".new-history", 1e9), publishing("c"));
    const [c] = restarted.machine.publications.ofBatch;
    expect(c!.previous).toEqual({ number: b!.number, time: shard.time });
    expect(c!.number).toBeGreaterThan(1e9);
  });

  test("are left to the caller in an older cluster, whose meta stays as it was", () => {
    const shard = new Shard();
    shard.clusterVersion = SINCE.sequencedChannels - 1;
    expect(plain(shard.write(publishing("a"))[0]!)).toEqual([null, true, [["c", "a"]], []]);
    expect([published(shard), shard.machine.encodeMeta()[0]]).toEqual([[], 3]);
  });

  test("are published once by a short script that is repeated because a later one is long", () => {
    const shard = new Shard();
    const short = publishing("short", "redis.call('incr', 'n')");
    const long = publishing("long", "for i = 1, 20000 do redis.call('incr', 'n') end");
    // The first run of a source stores it, and is never short.
    shard.write(short, long);
    shard.write(short, long, short);
    expect(published(shard)).toEqual(["short", "long", "short"]);
  });

  test("are not published by a trial, a rehearsal or an answer from memory", () => {
    const shard = new Shard();
    const calls = [publishing("a"), call(".publish", "k", "c", "b"), call("incr", "k")];
    shard.order({ kind: "transaction", calls, watched: [], mode: "atomic" });
    expect(published(shard)).toEqual(["a", "b"]);
    shard.order({ kind: "transaction", calls, watched: [], mode: "rehearsal" });
    expect(published(shard)).toEqual([]);
    shard.order({ kind: "transaction", calls: [...calls, call("lpop", "k")], watched: [], mode: "atomic" });
    expect(published(shard)).toEqual([]);

    const envelope = {
      kind: "session",
      token: shard.run(".session-open") as number,
      sequence: 1,
      acknowledged: 0,
    } as const;
    const first = shard.deliver(envelope, publishing("once")).map(plain);
    expect(published(shard)).toEqual(["once"]);
    expect([shard.deliver(envelope, publishing("once")).map(plain), published(shard)]).toEqual([first, []]);
  });

  test.each([true, false])("of a prepared transaction wait for its end: commit %s", (commit) => {
    const shard = new Shard();
    const id = attemptId(1, nodeId(1), 1);
    const calls = [call(".publish", "k", "c", "a"), call(".publish", "k", "c", "b")];
    const step = {
      type: "prepare",
      id,
      waits: false,
      decider: groupId(2),
      timeoutMs: 1000,
      later: NO_CLAIM,
    } as const;
    expect(shard.order({ kind: "transaction", calls, watched: [], step })).toEqual([
      VERDICT.done,
      [NOT_PUBLISHED, NOT_PUBLISHED],
    ]);
    expect(published(shard)).toEqual([]);
    shard.order({ kind: "transaction", calls: [], watched: [], step: { type: "finish", id, commit } });
    expect(published(shard)).toEqual(commit ? ["a", "b"] : []);
    expect(new Set(shard.machine.publications.ofBatch.map(({ number }) => number)).size).toBe(commit ? 2 : 0);
  });

  test("do not change the key that selects the shard", () => {
    const shard = new Shard();
    shard.run("set", "k", 1);
    const version = shard.run(".version", "k");
    shard.run(".publish", "k", "c", "a");
    expect([published(shard), shard.run(".version", "k")]).toEqual([["a"], version]);
  });

  test.each([
    ["message", "'c', string.rep('x', 2^20 + 1)"],
    ["channel", "string.rep('c', 2^16 + 1), 'x'"],
  ])("undo their script if a %s is too large", (_, words) => {
    const shard = new Shard();
    const script = `redis.call('set', 'k', 1) redis.call('publish', 'c', 'a') redis.pcall('PUBLISH', ${words})`;
    expect(evaluate(shard, script)).toEqual(failure(/larger than a value/));
    expect([published(shard), shard.run("get", "k")]).toEqual([[], null]);
  });

  test("count towards the memory of a transaction like replies", () => {
    const shard = new Shard();
    const script = "local text = string.rep('x', 2^20) for i = 1, 15 do redis.call('publish', 'c', text) end";
    const replies = shard.transaction(Array.from({ length: 20 }, () => placed(["eval", script, 0])));
    expect((replies as readonly unknown[]).at(-1)).toEqual(failure(/reply/));
    expect(shard.machine.publications.ofBatch).toHaveLength(18);
  });
});

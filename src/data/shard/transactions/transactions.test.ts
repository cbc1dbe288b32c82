import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { tries } from "../../../../test/extent.ts";
import { groupId, nodeId } from "../../../core/ids.ts";
import { OperationContext } from "../../commands/operation-context.ts";
import { bytes, call, type Plain, Shard } from "../../data.testkit.ts";
import type { CommandCall } from "../../engine/contract.ts";
import { checkRecords } from "../../engine/records.testkit.ts";
import { NO_CLAIM } from "../../engine/transactions/holds.ts";
import { type AttemptId, attemptId, type Step, VERDICT } from "../../engine/log/transaction-steps.ts";
import { publicCommands } from "../command-table.ts";

const idOf = (stamp: number): AttemptId => attemptId(stamp, nodeId(1), 1);
const parsed = (text: string): CommandCall => call(...(text.split(" ") as [string, ...string[]]));
const take = (shard: Shard, step: Step, ...calls: string[]): Plain =>
  shard.order({ kind: "transaction", step, watched: [], calls: calls.map(parsed) });

const prepare = (stamp: number): Step => ({
  type: "prepare",
  id: idOf(stamp),
  waits: false,
  decider: groupId(2),
  timeoutMs: 1,
  later: NO_CLAIM,
});
const finish = (stamp: number, commit: boolean): Step => ({ type: "finish", id: idOf(stamp), commit });
const decide = (stamp: number): Step => ({
  type: "decide",
  id: idOf(stamp),
  waits: false,
  participants: [groupId(2)],
  receipt: null,
});
const inquire = (stamp: number): Step => ({ type: "inquire", id: idOf(stamp) });
const restarted = ({ records, machine }: Shard): Shard => new Shard(records.snapshot(), machine.encodeMeta());
const HELD = { error: expect.stringMatching(/^CONTENDED The key "a"/) };

test("T1: a prepared part has the same effect however late it commits, none if aborted", async () => {
  const forms =
    "set K V, incr K, get K, del K, pexpire K 50, pttl K, sadd K V V V, sadd K V V, srem K V, spop K, spop K 2, smembers K, hset K V V, hdel K V, hgetall K, rename K K, copy K K replace, sunionstore K K K, smove K K V";
  const command = fc
    .tuple(fc.constantFrom(...forms.split(", ")), fc.array(fc.nat(5), { minLength: 4, maxLength: 4 }))
    .map(([form, drawn]) => {
      let at = 0;
      return form.replace(/[KV]/g, (what) => (what === "K" ? `k${drawn[at++]! % 2}` : `${drawn[at++]!}`));
    });
  const commands = fc.array(command, { maxLength: 10 });
  await fc.assert(
    fc.property(commands, commands, fc.boolean(), (before, calls, commit) => {
      const [atOnce, early] = [new Shard(), new Shard()];
      for (const shard of [atOnce, early]) shard.transaction(before.map(parsed));
      const untouched = atOnce.records.dump();
      expect(take(early, prepare(1), ...calls)).toEqual(take(atOnce, decide(1), ...calls));
      take(atOnce, { type: "forget", ids: [idOf(1)], orphaned: false });
      const late = restarted(early);
      late.time += 1000;
      take(late, finish(1, commit));
      expect(late.records.dump()).toEqual(commit ? atOnce.records.dump() : untouched);
      checkRecords(late);
    }),
    tries(400),
  );
});

test.each([4, 5])(
  "T1: commands run under the cluster version %i of the batch that first tried them",
  (version) => {
    const begin = vi.spyOn(OperationContext.prototype, "beginUnder");
    const shard = new Shard();
    shard.clusterVersion = version;
    take(shard, decide(1), "set a 1");
    take(shard, prepare(2), "set b 1");
    const upgraded = restarted(shard);
    take(upgraded, { type: "extend", id: idOf(2) }, "incr b");
    take(upgraded, finish(2, true));
    expect(new Set(begin.mock.calls.map(([{ clusterVersion }]) => clusterVersion))).toEqual(
      new Set([version]),
    );
    expect(upgraded.run("get", "b")).toBe("2");
    begin.mockRestore();
  },
);

test("T1: readers share a key, and keep writers and flushes off, also after a restart", () => {
  const first = new Shard();
  expect([1, 2].map((stamp) => take(first, prepare(stamp), "get a"))).toEqual([
    [VERDICT.done, [null]],
    [VERDICT.done, [null]],
  ]);
  const shard = restarted(first);
  take(shard, finish(1, true));
  expect([shard.run("incr", "a"), shard.run(".flush"), take(shard, prepare(3), "incr a")]).toEqual([
    HELD,
    HELD,
    HELD,
  ]);
  take(shard, finish(2, false));
  expect(shard.run("incr", "a")).toBe(1);
});

test("a restore learns of a prepared transaction that would create one of its keys", () => {
  const shard = new Shard();
  take(shard, prepare(1), "set ab 1");
  expect(["", "a", "b"].map((prefix) => shard.run(".restore-pending", prefix))).toEqual([1, 1, 0]);
  expect(["a*", "b*"].map((pattern) => shard.run(".restore-pending", "", pattern))).toEqual([1, 0]);
  take(shard, finish(1, true));
  expect(shard.run(".restore-pending", "")).toBe(0);
});

test("T1: a held key neither expires nor appears expired", () => {
  const shard = new Shard();
  for (const key of ["a", "b", "c"]) shard.run("set", key, 1, "px", 10);
  take(shard, prepare(1), "get a", "persist b");
  shard.time += 1000;
  expect(shard.run(".expire")).toBeGreaterThan(shard.time);
  expect(shard.machine.keys).toBe(2);
  expect(shard.transaction([parsed("get a")])).toEqual(HELD);
  take(shard, finish(1, true));
  expect(shard.run("mget", "a", "b")).toEqual([null, "1"]);
});

test("T2, T4: an inquiry aborts for good; a forgotten outcome is not called aborted", () => {
  const first = new Shard();
  take(first, decide(3), "incr a");
  expect(take(first, inquire(5))).toEqual([VERDICT.aborted, 5]);
  const shard = restarted(first);
  expect(take(shard, decide(5), "incr a")).toEqual([VERDICT.aborted, 5]);
  expect(take(shard, inquire(3))).toEqual([VERDICT.done, [1]]);
  expect(take(shard, decide(6), "incr a")).toEqual([VERDICT.done, [2]]);
  take(shard, { type: "forget", ids: [idOf(6)], orphaned: true });
  expect(take(restarted(shard), inquire(6))).toEqual([VERDICT.forgotten, 6]);
});

test("watchers hear of a commit that comes after they have passed its prepare", () => {
  const shard = new Shard();
  take(shard, prepare(1), "set a 1");
  const { history } = shard.machine;
  const { revision } = history;
  expect(history.after(0, "", 1000).events).toEqual([]);
  take(shard, finish(1, true));
  expect(history.after(revision, "", 1000).events).toMatchObject([{ changes: [{ key: "a" }] }]);
});

test.each([
  ["sort", "rpush", "x"],
  ["sunionstore", "sadd", "x"],
  ["zunionstore", "zadd", "1 x"],
])("watchers hear of one change for the parts by which %s replaces a collection", (whole, add, element) => {
  const shard = new Shard();
  const [clear, fill] = [`.part a ${whole} del`, `.part a ${whole} ${add} ${element}`];
  take(shard, prepare(1), clear, fill, clear, fill, clear, clear, fill);
  take(shard, finish(1, true));
  const [event] = shard.machine.history.after(0, "", 1000, true).events;
  expect(event!.changes.map(({ kind }) => kind)).toEqual(["set", "set", "delete", "set"]);
});

test("a versioned read reaches no other key, and writes nothing", () => {
  const shard = new Shard();
  shard.run("set", "a", 1);
  expect(shard.run(".versioned", "a", "get")).toEqual([2, "1"]);
  for (const rest of [["mget", "b"], ["incr"], [".export"], [".versioned", "get"], ["get", "more"]])
    expect(shard.run(".versioned", "a", ...rest)).toEqual({ error: expect.stringContaining("only a read") });
});

test("every multi-key command can be split across shards", () => {
  const several = publicCommands.filter(
    (spec) => spec.script === undefined && spec.keys(["2", "a", "b"].map(bytes)).length > 1,
  );
  expect(several.length).toBeGreaterThan(15);
  expect(
    several
      .filter(({ apart, acrossShards }) => (apart ?? acrossShards) === undefined)
      .map(({ name }) => name),
  ).toEqual([]);
});

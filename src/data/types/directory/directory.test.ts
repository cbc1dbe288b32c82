import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { extent, tries } from "../../../../test/extent.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import { checkRecords } from "../../engine/records.testkit.ts";
import { PIECE } from "../../engine/work.ts";
import * as calls from "../../../api/types/directory/calls.ts";
import { TestDirectory } from "./directory.testkit.ts";
import { KEPT_CHANGES } from "../../../api/types/directory/limits.ts";

describe("placement", () => {
  test("is within 10% of even by weight, and a new server gets no more than its share", () => {
    const d = new TestDirectory();
    const keys = extent({ gate: 12_000, soak: 100_000 });
    const weights = [1, 1, 1, 1, 1, 1, 2, 2, 2, 3];
    weights.forEach((weight, i) => d.join(`ws://10.0.0.${i}:8080`, { weight }));
    d.fill(keys);
    const worst = (total: number): number =>
      Math.max(...d.counts().map((count, i) => Math.abs(count / ((keys * (weights[i] ?? 1)) / total) - 1)));
    expect(worst(15)).toBeLessThan(0.1);
    d.join("new");
    expect([d.counts()[10], d.ask(calls.rebalance(100)), d.ask(calls.rebalance())]).toEqual([0, 100, 0]);
    d.finishMoves();
    d.ask(calls.rebalance());
    d.finishMoves();
    expect(d.ask(calls.info()).totals.moved).toBeLessThanOrEqual(keys / 16);
    expect(worst(16)).toBeLessThan(0.1);
    expect(d.ask(calls.rebalance())).toBe(0);
  });

  test("by load moves a hot key, automatically if rebalanceEvery is set", () => {
    const d = new TestDirectory();
    const lease = d.join("a");
    d.fill(100);
    d.join("b");
    const hot = [
      [d.owner("room:5").token, 0.48],
      [d.owner("room:6").token, 0.47],
    ] as const;
    d.ask(calls.renew({ lease, load: 1000, hot }));
    d.ask(calls.configure({ rebalanceEvery: 10_000, churn: 0.01 }));
    d.finishMoves();
    expect([d.counts(), d.owner("room:5").url]).toEqual([[99, 1], "b"]);
  });

  test("after an outage of all servers does not give every key to the first one back", () => {
    const d = new TestDirectory();
    for (const url of ["a", "b"]) d.join(url, { ttl: 1000 });
    d.fill(KEPT_CHANGES + 1);
    const { version } = d.ask(calls.info());
    d.time += 1000;
    const lease = d.join("a");
    while (d.ask(calls.orders(lease, 0)).dueIn === 0) d.ask(calls.renew({ lease }));
    expect(d.ask(calls.info())).toMatchObject({ keys: 0, totals: { expired: 2 } });
    expect([d.ask(calls.changes(version)).reset, d.ask(calls.changes(version + 9)).reset]).toEqual([
      true,
      false,
    ]);
  });
});

describe("a move", () => {
  // The time line of docs/guides/directories.md.
  test.each(["move", "drain", "reports"])("by %s is not stalled by an owner that only renews", (cause) => {
    const d = new TestDirectory();
    const lease = d.join("a", { ttl: 5000, handover: 5000 });
    const { token } = d.owner("k");
    d.join("b");
    if (cause === "move") d.ask(calls.move("k", "b"));
    else if (cause === "drain") d.ask(calls.drain("a"));
    else for (const zone of ["east", "west"]) d.ask(calls.report("a", zone, { zone }));
    const granted = Array.from({ length: 6 }, () => {
      d.time += 1500;
      return d.ask(calls.renew({ lease })).ttl;
    });
    expect(granted).toEqual([5000, 5000, 5000, 4000, 2500, 1000]);
    d.time += 999;
    expect([d.owner("k").url, d.run("lock.check", "d", token)]).toEqual(["a", { status: "OK" }]);
    d.time += 1;
    expect(d.owner("k").url).toBe("b");
    expect(JSON.stringify(d.run("lock.check", "d", token))).toContain("FENCED");
    expect(() => d.ask(calls.renew({ lease }))).toThrow("FENCED");
  });

  test.each([
    [false, binaryBytes("k")],
    [true, null],
  ])("to a server that dies keeps the state unless it was confirmed (%s)", (confirmed, state) => {
    const d = new TestDirectory();
    const a = d.join("a");
    d.owner("k");
    const b = d.join("b", { ttl: 1000 });
    d.ask(calls.move("k"));
    d.obey(a);
    if (confirmed) d.orders(b);
    d.time += 1000;
    d.owner("k");
    expect(d.orders(a)).toMatchObject([{ action: "acquire", state }]);
  });
});

test("failure reports are weighted by client and zone, and never shun most servers", () => {
  const d = new TestDirectory();
  for (const url of ["a", "b", "c"]) d.join(url);
  const report = (server: string, reporter: string, zone: string, reached = false): string => {
    const { suspicion, status } = d.ask(calls.report(server, reporter, { zone, reached }))!;
    return `${suspicion} ${status}`;
  };
  expect([report("a", "1", "east"), report("a", "1", "east"), report("a", "2", "East")]).toEqual([
    "1 up",
    "1 up",
    "1.5 up",
  ]);
  expect([report("a", "2", "east", true), report("b", "3", "west"), report("a", "3", "west")]).toEqual([
    "1 up",
    "1 up",
    "1.5 up",
  ]);
  expect(report("a", "4", "north")).toContain("shunned");
  expect([report("c", "5", "east"), report("c", "6", "west")]).toEqual(["1 up", "2 up"]);
  d.time += 30_000;
  expect([report("a", "1", "east"), report("c", "5", "east")]).toEqual(["1 up", "1 up"]);
});

test.each(["leaves", "drains"])("a shunned server is up again when the last other one %s", (how) => {
  const d = new TestDirectory();
  const [, b] = [d.join("a"), d.join("b")];
  for (const zone of ["east", "west"]) d.ask(calls.report("a", zone, { zone }));
  d.ask<unknown>(how === "leaves" ? calls.leave(b) : calls.drain("b"));
  expect(d.owner("k").url).toBe("a");
});

test("a join is idempotent, and a successor's join does not end the old lease", () => {
  const d = new TestDirectory();
  const lease = d.join("a", { instance: "one" });
  d.owner("k");
  expect(d.join("a", { instance: "one" })).toBe(lease);
  expect(d.join("a", { instance: "one", lost: lease })).toBeGreaterThan(lease);
  expect([d.owner("k").lease, d.ask(calls.orders(lease, 0)).status]).toEqual([lease, "replaced"]);
});

test.each([
  ["directory.join d u TTL 5", "in milliseconds"],
  ["directory.join d u WEIGHT 1,5", "a weight must be a number"],
  ["directory.join d u COLOUR red", "syntax error at 'COLOUR'"],
  ["directory.join text u", "WRONGTYPE"],
  ["directory.lookup d \xff", "must be UTF-8"],
  [`directory.lookup d${" k".repeat(257)}`, "at most 256 keys"],
  ["directory.share d k 2", "does not allow shared keys"],
  ["directory.move d k", "No other server"],
  ["directory.configure d churn 10", "from 0 to 1"],
  ["rename d e", "A directory cannot be renamed"],
  ["copy d e", "A directory cannot be renamed"],
  ...[
    "del text d",
    `unlink${" text".repeat(PIECE)} d`,
    "set d v",
    "set d v XX",
    "setex d 9 v",
    "mset text v d v",
    "rename text d",
    "copy text d REPLACE",
    "sunionstore d none",
    "zunionstore d 1 none",
    "bitop not d text",
  ].map((line): [string, string] => [line, "while servers hold leases"]),
  ["expire d 0", "cannot expire"],
])("refusal %# changes nothing", (line, message) => {
  const d = new TestDirectory();
  d.join("a");
  d.run("set", "text", "");
  const before = d.records.dump();
  const [name, ...words] = line.split(" ");
  expect(JSON.stringify(d.run(name!, ...words.map(binaryBytes)))).toContain(message);
  expect(d.records.dump()).toEqual(before);
});

test("a directory can be deleted once its last lease has run out, but never expires", () => {
  const d = new TestDirectory();
  d.join("a", { ttl: 1000 });
  d.time += 999;
  expect(JSON.stringify(d.run("del", "d"))).toContain("while servers hold leases");
  d.time += 1;
  expect(JSON.stringify(d.run("expire", "d", "60"))).toContain("cannot expire");
  expect(d.run("del", "d")).toBe(1);
});

test("dormant leases are cleared once others have served for as long, and revived ones cannot be renewed", () => {
  const d = new TestDirectory();
  const [a, b] = ["a", "b"].map((url) => d.join(url, { instance: url, ttl: 1000 }));
  d.fill(10);
  d.time += 5000;
  expect(d.join("a", { instance: "a", resume: true })).toBe(a);
  expect(() => d.ask(calls.renew({ lease: b! }))).toThrow("FENCED");
  d.time += 5000;
  const lease = d.join("c");
  expect(d.ask(calls.info()).keys).toBe(10);
  d.time += 1000;
  d.ask(calls.renew({ lease }));
  expect(d.ask(calls.info()).keys).toBe(0);
});

test("whatever happens, an exclusive owner is alone, tokens grow, and no record is left behind", async () => {
  const keys = ["x", "y", "z"];
  const step = fc.tuple(fc.nat(11), fc.constantFrom(...keys), fc.nat(2));
  const property = fc.property(fc.array(step, { minLength: 60, maxLength: 120 }), (steps) => {
    const d = new TestDirectory();
    const leases = ["0", "1", "2"].map((url) => d.join(url, { shares: true, ttl: 3000 }));
    const highest = new Map<string, number>();
    for (const [kind, key, server] of steps) {
      const [name, lease] = [String(server), leases[server]!];
      const giveUp = (how: object): unknown =>
        d
          .ask(calls.owners([key]))
          .keys[0]!.owners.map((owner) =>
            d.ask(calls.release(owner.lease, [{ token: owner.token, ...how }])),
          );
      try {
        [
          () => (leases[server] = d.join(name, { shares: key !== "x", ttl: 3000 })),
          () => d.ask(calls.leave(lease)),
          () => d.ask(calls.move(key, name)),
          () => d.ask(calls.share(key, server + 1)),
          () => d.ask(key === "x" ? calls.drain(name) : calls.resume(name)),
          () => d.ask(calls.rebalance(2)),
          () => d.owner(key),
          () => d.obey(lease),
          () => d.obey(lease),
          () => giveUp({ forget: true }),
          () => giveUp({ state: binaryBytes(key), failed: server > 0 }),
          () => (d.time += 1000),
        ][kind]!();
      } catch (error) {
        if (!/^(FENCED|NOSERVER|UNKNOWNSERVER|ERR .*shared)/.test((error as Error).message)) throw error;
      }
      for (const { key: each, owners } of d.ask(calls.owners(keys)).keys) {
        for (const { token } of owners.filter(({ shared }) => !shared))
          expect([owners.length, token >= (highest.get(each) ?? 0)]).toEqual([1, true]);
        highest.set(each, Math.max(highest.get(each) ?? 0, ...owners.map(({ token }) => token)));
      }
    }
    d.time += 3000;
    const last = d.join("last");
    d.orders(last);
    d.ask(calls.leave(last));
    checkRecords(d);
    const ids = [...d.records.spaces]
      .filter(([space]) => space.startsWith("e"))
      .flatMap(([, records]) => [...records.keys()]);
    expect([ids.filter((id) => !id.startsWith("C")), d.ask(calls.info()).keys]).toEqual([["m"], 0]);
  });
  await fc.assert(property, tries(12, 300));
});

import { expect, test } from "vitest";
import { Access, FULL_ACCESS } from "../../security/access.ts";
import { fakePlacement, fakeStatus } from "../fake-node.testkit.ts";
import { overviewOf, visibleEvents } from "./overview.ts";
import { overviewSchema } from "./schemas.ts";

const stranger = new Access("ann", [{ keyspace: "carts", role: "admin" }]);

test("neither shards nor problems name a keyspace that the user may not see", () => {
  const shortfall = {
    keyspace: "default",
    problem: "survives",
    shards: 2,
    text: "default",
    advice: "",
  } as const;
  const own = fakeStatus({
    placement: fakePlacement({ wanted: 5, underReplicated: 2, unsettled: 1 }, { shortfalls: [shortfall] }),
  });
  const nodes = own.nodes.map((info) =>
    info.id === own.id
      ? { info, status: own, problem: null }
      : { info, status: null, problem: "unreachable" },
  );
  const all = overviewOf({ own, nodes }, FULL_ACCESS);
  expect(overviewSchema.parse(all)).toEqual(all);
  expect(all.problems[0]!.text).toContain("of default");
  expect(all.keyspaces[1]!.shards[1]).toMatchObject({ health: "unavailable", leader: null, missing: 2 });
  expect(all.changes).toMatchObject([{ keyspace: "default", done: 1, total: 2 }]);
  expect(JSON.stringify(overviewOf({ own, nodes }, stranger))).not.toContain("default");
});

test("a shard with closed keys is not healthy, and only readers get their names", () => {
  const status = fakeStatus();
  const { name: keyspace, shardList } = status.keyspaces[0]!;
  const overview = (count: number | "all", access = FULL_ACCESS) => {
    const own = {
      ...status,
      closedKeys: [{ group: shardList[0]!.group, keyspace, count, names: ['"secret"'] }],
    };
    const nodes = own.nodes.map((info) => ({ info, status: { ...own, id: info.id }, problem: null }));
    return overviewOf({ own, nodes }, access);
  };
  const healthOf = (count: number | "all") => overview(count).keyspaces[1]!.shards[0]!.health;
  expect([healthOf(1), healthOf("all")]).toEqual(["degraded", "unavailable"]);
  expect(JSON.stringify(overview(1).problems)).toContain("secret");
  expect(JSON.stringify(overview(1, stranger))).not.toContain("secret");
});

test("events hide such keyspaces too, and quarantined requests need read access everywhere", () => {
  const open = {
    at: 1,
    kind: "node",
    tone: "bad",
    text: "",
    keyspace: null,
    shards: 0,
    cause: null,
  } as const;
  const events = [
    open,
    { ...open, keyspace: "carts" },
    { ...open, keyspace: "default" },
    { ...open, kind: "quarantine" },
  ] as const;
  expect(visibleEvents(events, stranger)).toEqual(events.slice(0, 2));
  expect(visibleEvents(events, FULL_ACCESS)).toEqual(events);
});

import { afterEach, beforeEach, expect, test } from "vitest";
import { Door } from "./door.testkit.ts";

const BOARD = "/other/sorted-sets/board";
const ENTRIES = [
  { member: { base64: "/w==" }, score: "-inf" },
  { member: "ä", score: 0.1 },
  { member: "b", score: 2 },
  { member: "c", score: 1e21 },
];

let door: Door;
const get = async (path: string): Promise<unknown> => (await door.ask("GET", BOARD + path)).json();
const post = async (path: string, body: object): Promise<unknown> =>
  (await door.ask("POST", BOARD + path, body)).json();

beforeEach(async () => {
  door = await Door.open();
  await post("/add", { entries: ENTRIES });
});
afterEach(() => door.close());

test("ranges, scores and ranks", async () => {
  expect(await get("")).toEqual({ entries: ENTRIES });
  expect(await get("?order=desc&max=2&offset=1&limit=1")).toEqual({ entries: [ENTRIES[1]] });
  expect(await get("/count?min=(0.1&max=+inf")).toEqual({ count: 2 });
  expect([await get("/members/b"), await get("/members/x")]).toEqual([{ score: 2 }, { score: null }]);
  expect([await get("/members/b/rank"), await get("/members/x/rank")]).toEqual([{ rank: 2 }, { rank: null }]);
  expect((await door.ask("GET", "/other/keys?type=sorted-set")).json()).toMatchObject({ keys: ["board"] });
  expect((await door.ask("GET", `${BOARD}?min=`)).text).toContain("expected a score");
});

test("changes, alone and in a batch", async () => {
  expect(await post("/add", { entries: [{ member: "b", score: 1 }], only: "higher" })).toEqual({
    changed: 0,
  });
  expect(await post("/pop", { order: "desc" })).toEqual({ entries: [ENTRIES[3]] });
  expect(await post("/remove-range", { min: 0, max: "(2" })).toEqual({ removed: 1 });
  const operations = [{ op: "incrementScore", key: "board", member: "b" }];
  expect((await door.ask("POST", "/other/batch", { operations })).json()).toEqual({
    results: [{ score: 3 }],
  });
  expect(await post("/remove", { members: ["b", "c"] })).toEqual({ removed: 1 });
});

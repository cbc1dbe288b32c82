/** The shard's half of buckets (SPEC.md, "Buckets"). */
import { expect, test } from "vitest";
import * as calls from "../../../api/types/directory/calls.ts";
import { TestDirectory } from "./directory.testkit.ts";

const KEYS = Array.from({ length: 100 }, (_, at) => `room:${at}`);

const open = (d: TestDirectory, lease: number) => d.ask(calls.bucket(lease, 0)).bucket;
const phaseOf = (d: TestDirectory, lease: number) => d.ask(calls.orders(lease, 0)).bucket?.phase;

function grantedTo(d: TestDirectory, lease: number): string[] {
  const { granted } = d.ask(calls.implicit(lease, 0, KEYS));
  return KEYS.filter((_, at) => granted[at]);
}

test("buckets divide the keys as entries would, and hold only those without one", () => {
  const [d, plain] = [new TestDirectory(), new TestDirectory()];
  const [[a, b]] = [d, plain].map((each) => [each.join("a"), each.join("b", { weight: 2 })]) as [
    [number, number],
  ];
  open(d, a);
  const ofA = KEYS.filter((key) => plain.owner(key).name === "a");
  expect([grantedTo(d, a), grantedTo(d, b)]).toEqual([ofA, []]);
  expect(d.ask(calls.owners([ofA[0]!])).keys[0]).toMatchObject({ owners: [], holder: "a" });
  const { token } = d.ask(calls.implicit(a, 0, KEYS));
  expect(d.ask(calls.move(ofA[0]!, "b"))).toMatchObject({ owners: [{ name: "a" }], moving: true });
  expect(d.owner(ofA[0]!).token).toBeGreaterThan(token);
  d.finishMoves();
  expect(grantedTo(d, a)).toEqual(ofA.slice(1));
  expect(d.ask(calls.implicit(a, 0, KEYS)).token).toBeGreaterThanOrEqual(d.owner(ofA[0]!).token);
});

test("a server that joins gets neither a bucket nor keys of one until its holder has closed it", () => {
  const d = new TestDirectory();
  const a = d.join("a");
  const { token } = open(d, a)!;
  const b = d.join("b", { weight: 1000 });
  expect([phaseOf(d, a), grantedTo(d, a), open(d, b), d.owner("x").name]).toEqual([
    "closing",
    [],
    undefined,
    "a",
  ]);
  d.ask(calls.bucket(a, 0, token));
  expect([open(d, b)?.phase, open(d, a)?.phase, d.owner("y").name]).toEqual(["open", "open", "b"]);
  d.ask(calls.bucket(a, 0, token));
  expect(phaseOf(d, a)).toBe("open");
});

test("the keys of a lost bucket go to the others, and count as asleep only after its handover time", () => {
  const d = new TestDirectory();
  const [a, b] = [d.join("a"), d.join("b", { handover: 10_000 })];
  for (const lease of [a, b]) open(d, lease);
  const { token } = d.ask(calls.implicit(b, 0, KEYS));
  d.ask(calls.leave(b));
  expect(d.ask(calls.implicit(a, 0, KEYS)).token).toBeGreaterThan(token);
  expect(grantedTo(d, a)).toEqual(KEYS);
  const areAsleep = (key: string): boolean[] => {
    const { orders, assignedAfter } = d.ask(calls.acquire(a, 0, [key]));
    return [orders.at(-1)!.token > assignedAfter, !d.ask(calls.implicit(a, 0, KEYS)).isTakingOver];
  };
  expect(areAsleep("x")).toEqual([false, false]);
  d.time += 10_000;
  expect(areAsleep("y")).toEqual([true, true]);
});

test("implicit keys are counted as reported, and a bucket that has yet to close counts as one", () => {
  const d = new TestDirectory();
  const a = d.join("a");
  const { token } = open(d, a)!;
  const counts = (): number[] => [d.ask(calls.info()).keys, d.ask(calls.info()).servers[0]!.keys];
  d.ask(calls.bucket(a, 0, token, 7));
  d.ask(calls.bucket(a, 0, token - 1, 9));
  expect(counts()).toEqual([7, 7]);
  d.ask(calls.bucket(a, 0, token, 0));
  expect(d.ask(calls.drain("a")).keys).toBe(1);
  d.ask(calls.bucket(a, 0, token));
  expect(counts()).toEqual([0, 0]);
});

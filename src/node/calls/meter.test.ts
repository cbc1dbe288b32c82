import { expect, test } from "vitest";
import { Story } from "../../sim/stories.testkit.ts";
import { quantile } from "./histogram.ts";
import { DURATION_BOUNDS, RequestMeter } from "./meter.ts";

const ignore = (): void => undefined;

test.each([
  ["every eighth", (i: number) => i % 8 === 0],
  ["the first eighth", (i: number) => i < 12_500],
])("few requests are timed, and percentiles hold when %s is slow", (_, isSlow) => {
  let now = 0;
  const meter = new RequestMeter({ now: () => now });
  expect(meter.start("read", ignore)).toBe(ignore);
  meter.take();
  let timed = 0;
  for (let i = 0; i < 100_000; i++) {
    const done = meter.start("read", ignore);
    if (done !== ignore) timed++;
    now += isSlow(i) ? 50 : 1;
    done(null, null);
  }
  const { reads, readLatency, writeLatency } = meter.take();
  expect(reads).toBe(100_000);
  expect(timed).toBeLessThan(4500);
  expect(quantile(readLatency, 0.85)).toBeCloseTo(1, 1);
  expect(quantile(readLatency, 0.9)! / 50).toBeCloseTo(1, 1);
  expect(quantile(writeLatency, 0.5)).toBe(null);
});

test("a request counts once, where it came in; errors count by kind, and lag at the leader", () => {
  const story = new Story();
  story.pass(10_000);
  const leader = story.leaderOf("a");
  const [entry, third] = story.othersThan(leader);
  for (const { node } of story.cluster.hosts) node!.takeVitals();
  for (const text of ["set a x", "incr a", "mget a b c d"]) story.do(entry!.name, text);
  story.do(entry!.name, "get a", { quorum: 2 });
  expect(entry!.node!.takeVitals()).toMatchObject({
    reads: 2,
    writes: 2,
    invalid: 1,
    refused: 1,
    unknown: 0,
  });
  expect(leader.node!.takeVitals()).toMatchObject({ reads: 0, writes: 0, invalid: 0 });

  third!.crash();
  for (let i = 0; i < 7; i++) story.do(leader.name, "set a y");
  expect(leader.node!.takeVitals().lag).toBe(7);
  story.do(leader.name, "get a");
  entry!.crash();
  story.do(leader.name, "set a z");
  expect(leader.node!.takeVitals()).toMatchObject({ writes: 1, refused: 0, unknown: 1 });
});

test("totals outlast readings, and weigh what was sampled", () => {
  let now = 0;
  const meter = new RequestMeter({ now: () => now });
  for (const [requests, took] of [
    [100, 5],
    [50_000, 20_000],
  ] as const) {
    meter.take();
    for (let i = 0; i < requests; i++) {
      const done = meter.start("write", ignore);
      now += took;
      done(null, null);
    }
  }
  const { started, counts, sum } = meter.totals().durations.write;
  expect(started).toBe(50_100);
  expect(counts[DURATION_BOUNDS.indexOf(5)]).toBe(100);
  expect(counts.at(-1)! / 50_000).toBeCloseTo(1, 1);
  expect(sum).toBe(500 + counts.at(-1)! * 20_000);
});

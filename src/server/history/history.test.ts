import { expect, test } from "vitest";
import { BUCKETS, bucketOf, type Histogram, histogramOf } from "../../node/calls/histogram.ts";
import { Story } from "../../sim/stories.testkit.ts";
import { gatherHistory } from "../http/metrics/history.ts";
import { Archive, type Window } from "./archive.ts";
import { HISTORY_INQUIRY } from "./recorder.ts";
import { type Sample, seriesOf } from "./sample.ts";
import type { MetricsHistory } from "./series.ts";

const NOON = Date.UTC(2026, 0, 1, 12);

const taking = (latency: number, count: number): Histogram =>
  histogramOf(Array.from({ length: BUCKETS }, (_, i) => (i === bucketOf(latency) ? count : 0)));

const sample = (reads: number, latency: number, rest: Partial<Sample> = {}): Sample => ({
  covered: 1000,
  nodes: 1,
  reads,
  readLatency: taking(latency, reads),
  writes: 0,
  writeLatency: taking(1, 0),
  refused: 0,
  unknown: 0,
  invalid: 0,
  lag: 0,
  leading: 1,
  cpu: 100,
  loopDelay: 0,
  memory: 10,
  heap: 5,
  diskUsed: 7,
  diskFree: 100,
  ...rest,
});

test("coarser steps have percentiles of all their requests, mean rates, peaks and last gauges", () => {
  const archive = new Archive();
  archive.add(NOON, sample(5, 100, { lag: 9, loopDelay: 80 }));
  archive.add(NOON + 2000, sample(995, 1, { memory: 8 }));
  expect(seriesOf(archive.read({ from: NOON, step: 1000, count: 3 })).reads).toEqual([5, null, 995]);
  for (const step of [10_000, 60_000])
    expect(seriesOf(archive.read({ from: NOON, step, count: 1 }))).toMatchObject({
      reads: [500],
      cpu: [10],
      lag: [9],
      loopDelay: [80],
      memory: [8],
      writeP50: [null],
      readP99: [expect.closeTo(1, 1)],
      readP999: [expect.closeTo(100, -1)],
    });
});

test("old seconds are forgotten, and never shown as new ones", () => {
  const archive = new Archive();
  for (let i = 0; i < 3600; i++) archive.add(NOON + 1000 * i, sample(i, 1));
  const kept = archive.read({ from: NOON, step: 1000, count: 7200 }).flatMap((each) => each?.reads ?? []);
  expect([kept.length, kept[0], kept.at(-1)]).toEqual([905, 2695, 3599]);
  expect(archive.read({ from: NOON, step: 10_000, count: 360 })).not.toContain(null);
});

test("any node serves all nodes' history, wakes no group, and leaves gaps for silent nodes", async () => {
  const story = new Story({ nodes: 4 });
  const samples = {
    n1: sample(990, 1),
    n2: sample(5, 100, { covered: 500, diskFree: 40 }),
    n3: sample(3, 1),
  };
  for (const [name, each] of Object.entries(samples)) {
    const archive = new Archive();
    archive.add(NOON, each);
    story.host(name).node!.inquiries.serve(HISTORY_INQUIRY, (window: Window) => archive.read(window));
  }
  const node = story.host("n1").node!;
  const gather = (): Promise<MetricsHistory> => {
    const history = gatherHistory(node.inquiries, node.nodes(), { from: NOON, step: 1000, count: 2 });
    story.pass(2000);
    return history;
  };
  const isQuiesced = (): boolean => !JSON.stringify(node.status().replicas).includes('"asleep":false');
  story.until("all groups sleep", isQuiesced, 300_000);
  node.takeVitals();
  expect((await gather()).total).toMatchObject({
    nodes: [3, null],
    reads: [1003, null],
    diskUsed: [21, null],
    diskFree: [40, null],
    readP99: [expect.closeTo(1, 1), null],
    readP999: [expect.closeTo(100, -1), null],
  });
  expect(isQuiesced()).toBe(true);

  story.host("n3").crash();
  expect((await gather()).nodes).toMatchObject([
    { name: "n1", series: { reads: [990, null] } },
    { name: "n2", series: { reads: [10, null] } },
    { name: "n3", answered: false, series: null },
    { name: "n4", answered: false, series: null },
  ]);
});

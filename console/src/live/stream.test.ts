import { once } from "node:events";
import { expect, onTestFinished, test, vi } from "vitest";
import { LiveStream } from "./stream.ts";

test("topics share one connection, which comes back when it ends, and closes while nobody looks", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const opened: { topics: string; signal: AbortSignal }[] = [];
  const stream = new LiveStream(async function* (topics, signal) {
    yield { event: "a", id: undefined, data: opened.push({ topics, signal }) };
    if (opened.length === 1) yield { event: "end", id: undefined, data: { message: "Closing." } };
    else await once(signal, "abort");
  });
  const leaving = ["b", "a", "a"].map((topic) => stream.subscribe(topic, () => undefined));
  await vi.advanceTimersByTimeAsync(0);
  expect(stream.get("a")).toEqual({ data: 1, error: "Closing.", state: "offline" });
  await vi.advanceTimersByTimeAsync(1000);
  expect(stream.get("a")).toEqual({ data: 2, error: null, state: "live" });

  stream.setHidden(true);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(opened.map(({ signal }) => signal.aborted)).toEqual([true, true]);
  stream.setHidden(false);
  for (const leave of leaving) leave();
  await vi.advanceTimersByTimeAsync(60_000);
  expect(opened.map(({ topics }) => topics)).toEqual(["a,b", "a,b", "a,b"]);
  expect([opened[2]!.signal.aborted, stream.get("a").data]).toEqual([true, undefined]);
});

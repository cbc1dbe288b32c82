import { expect, onTestFinished, test, vi } from "vitest";
import { oldGenerationLimit } from "../../core/heap-limit.ts";
import { fitToContainer } from "./heap.ts";

const MIB = 2 ** 20;

test.each([
  [292, "--max-old-space-size=100", undefined, 100],
  [292, "--max-old-space-size=50 --max_old_space_size=100", undefined, 100],
  [448, "--max-semi-space-size=64", undefined, 256],
  [112, "", 64, 64],
  [260, "", 4096, 234],
  [260, "", undefined, 234],
])(
  "of %i MiB with the flags %j and a worker's limit of %s, %i hold long-lived data",
  (all, flags, worker, old) => {
    expect(oldGenerationLimit(all * MIB, flags, worker) / MIB).toBeCloseTo(old);
  },
);

test.each([
  [128, 236, 64, 0],
  [256, 236, 128, 0],
  [512, 241, 241, 143],
  [512, 384, 384, 0],
  [Infinity, 4096, 4096, Infinity],
])(
  "a container of %d MiB limits a heap of %d to %d, beside %d for buffers",
  (container, heap, limit, buffers) => {
    expect(fitToContainer(heap * MIB, container * MIB, 10 * MIB)).toEqual({
      limit: limit * MIB,
      forBuffers: buffers * MIB,
    });
  },
);

test.each([
  { container: 256, heap: 236, own: 124, limit: 200, forBuffers: 0 },
  { container: 512, heap: 240, own: 392, limit: 240, forBuffers: 240 },
])(
  "in $container MiB, a program with $own of its own has 16 for objects",
  ({ container, heap, own, ...fit }) => {
    const { limit, forBuffers } = fitToContainer(heap * MIB, container * MIB, own * MIB);
    expect(limit / MIB).toBeCloseTo(fit.limit);
    expect(forBuffers / MIB).toBeCloseTo(fit.forBuffers);
  },
);

test("data that the program loads later makes more room, and garbage makes none", async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(process, "constrainedMemory").mockReturnValue(256 * MIB);
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  vi.resetModules();
  const heap = (await import("./heap.ts")).processHeap()!;
  const first = heap.limit;
  const held = [new ArrayBuffer(1000 * MIB)];

  held.pop();
  heap.refit!(0);
  expect(heap.limit).toBeLessThan(first + 100 * MIB);

  held.push(new ArrayBuffer(1000 * MIB));
  expect(heap.refit!(0), "so soon after a collection").toBe(false);
  now.mockReturnValue(60_000);
  expect(heap.refit!(2000 * MIB)).toBe(false);
  expect(heap.refit!(0)).toBe(true);
  expect(heap.used() / heap.limit).toBeLessThan(1);
  expect(heap.limit).toBeGreaterThan(held[0]!.byteLength);
});

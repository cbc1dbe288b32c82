import { expect, test } from "vitest";
import { oldGenerationLimit } from "../../core/heap-limit.ts";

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

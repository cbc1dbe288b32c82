import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { binaryString } from "../../core/bytes.ts";
import { argumentOf, idOf, lowerCaseOf } from "../engine/keys/record-ids.ts";
import { byCommandName } from "./words.ts";

test("words that share a slot keep their own bytes", () => {
  const words = ["job:1:a", "jab:1:a", "job:1:a", "job:1:a", "", "\xff", "x".repeat(49), "y".repeat(2000)];
  const args = words.map(argumentOf);
  expect([args.map(binaryString), args.map(idOf)]).toEqual([words, words]);
  expect(["NX", "Nx", "NX"].map(argumentOf).map(lowerCaseOf)).toEqual(["nx", "nx", "nx"]);
});

test.each([argumentOf, byCommandName((name) => ({ name }))])(
  "%o does not keep alive the text that a word was cut from",
  (keep) => {
    setFlagsFromString("--expose-gc");
    const collect = runInNewContext("gc") as () => void;
    const heapBytes = (): number => {
      collect();
      return process.memoryUsage().heapUsed;
    };
    const before = heapBytes();
    for (let i = 100; i < 200; i++)
      keep(
        Buffer.alloc(500_000, `${i}`)
          .toString("latin1")
          .slice(0, 13 + (i % 20)),
      );
    expect(heapBytes() - before).toBeLessThan(5_000_000);
  },
);

import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { tries } from "../../../test/extent.ts";
import { groupId } from "../../core/ids.ts";
import type { Route } from "./lanes.ts";
import { CommandOrder, LONG_STRETCH, PipelinedCommand } from "./order.ts";

/** `r1` reads shard 1, `w2` writes to shard 2, and `*` runs alone. */
class Probe extends PipelinedCommand {
  word: string;
  /** `l`: a read that goes through the log. */
  startedAs = "";
  isFinished = false;
  onStart: (() => void) | undefined;
  readonly #isClusterAware: boolean;

  constructor(word: string, isClusterAware: boolean) {
    super();
    this.word = word;
    this.#isClusterAware = isClusterAware;
  }

  findRoute(): Route | null {
    if (this.word === "*") return null;
    const lane = groupId(Number(this.word[1]));
    const access = this.word[0] === "r" ? "read" : "write";
    return { access, lane, logLane: lane, isClusterAware: this.#isClusterAware };
  }

  start(): void {
    expect(this.startedAs).toBe("");
    this.startedAs =
      this.word[0] === "r" && this.traffic?.access === "write" ? `l${this.word[1]}` : this.word;
    this.onStart?.();
  }
}

class Pipeline {
  readonly order = new CommandOrder({ isOpen: true, drained: () => undefined });
  readonly probes: Probe[];

  constructor(words: string, isClusterAware = false) {
    this.probes = words.split(" ").map((word) => new Probe(word, isClusterAware));
  }

  get underWay(): Probe[] {
    return this.probes.filter(({ startedAs, isFinished }) => startedAs !== "" && !isFinished);
  }

  submit(): this {
    for (const probe of this.probes) this.order.submit(probe);
    return this;
  }

  finish(probe: Probe): void {
    probe.isFinished = true;
    this.order.finished(probe);
  }

  rounds(): string {
    const rounds: string[] = [];
    for (let round = this.underWay; round.length > 0; round = this.underWay) {
      rounds.push(round.map(({ startedAs }) => startedAs).join(" "));
      for (const probe of round) this.finish(probe);
    }
    return rounds.join(" | ");
  }
}

describe("the order of commands", () => {
  test.each([
    ["r1 r1 r1", "r1 r1 r1"],
    ["w1 w1 w1", "w1 w1 w1"],
    ["w1 w2 w2 w1", "w1 | w2 w2 | w1"],
    ["r1 r2", "r1 | r2"],
    ["r1 w1", "r1 | w1"],
    ["w1 r1 r1", "w1 | r1 r1"],
    ["w1 r1 r1 w1 r1", "w1 l1 l1 w1 | r1"],
    ["w1 r1 w2", "w1 | r1 | w2"],
    ["w1 * * w1", "w1 | * | * | w1"],
  ])("%s takes the rounds %s", (words, rounds) => {
    expect(new Pipeline(words).submit().rounds()).toBe(rounds);
  });

  test.each([
    ["w1 w2 r3 w1", "w1 w2 r3 w1"],
    ["w1 r1 w2 w1", "w1 l1 w2 w1"],
    ["r1 w2 w1 *", "r1 w2 | w1 | *"],
  ])("for a cluster-aware client %s takes the rounds %s", (words, rounds) => {
    expect(new Pipeline(words, true).submit().rounds()).toBe(rounds);
  });

  test("many reads in a row stay out of the log", () => {
    const reads = Array.from({ length: LONG_STRETCH + 1 }, () => "r1").join(" ");
    expect(new Pipeline(`w1 ${reads} w1`).submit().rounds()).toBe(`w1 | ${reads} | w1`);
  });

  test("a command whose key has moved while it waited takes its new lane", () => {
    const pipeline = new Pipeline("* w1 w1").submit();
    pipeline.probes[2]!.word = "w2";
    expect(pipeline.rounds()).toBe("* | w1 | w2");
  });

  test("commands that finish at once do not nest", () => {
    const pipeline = new Pipeline(Array.from({ length: 20_000 }, () => "*").join(" ")).submit();
    for (const probe of pipeline.probes) probe.onStart = () => pipeline.finish(probe);
    pipeline.finish(pipeline.probes[0]!);
    expect(pipeline.probes.at(-1)!.isFinished).toBe(true);
  });

  test("nothing starts once the client is gone", () => {
    const pipeline = new Pipeline("w1 w2 r1").submit();
    pipeline.order.stop();
    expect(pipeline.rounds()).toBe("w1");
  });

  test("whenever answers come, all commands start, in order, and only those of one lane overlap", async () => {
    const words = fc.array(fc.constantFrom("r1", "r2", "w1", "w2", "*"), { minLength: 1, maxLength: 40 });
    await fc.assert(
      fc.property(
        words,
        fc.iterator(fc.nat(5), { minLength: Infinity }),
        fc.boolean(),
        (sent, choices, isClusterAware) => {
          const pipeline = new Pipeline(sent.join(" "), isClusterAware);
          const { probes } = pipeline;
          const kindOf = ({ startedAs }: Probe): string => startedAs.replace("l", "w");
          for (const [at, probe] of probes.entries())
            probe.onStart = () => {
              expect(probes[at - 1]?.startedAs).not.toBe("");
              for (const other of pipeline.underWay.filter((each) => each !== probe)) {
                expect([probe.word, other.word]).not.toContain("*");
                const isFree = isClusterAware && other.word[1] !== probe.word[1];
                expect(isFree || kindOf(other) === kindOf(probe)).toBe(true);
              }
            };
          const unsent = [...probes];
          while (unsent.length + pipeline.underWay.length > 0) {
            const answered = pipeline.underWay[choices.next().value as number];
            if (answered !== undefined) pipeline.finish(answered);
            else if (unsent.length > 0) pipeline.order.submit(unsent.shift()!);
            else pipeline.finish(pipeline.underWay[0]!);
          }
          expect(probes.every(({ isFinished }) => isFinished)).toBe(true);
        },
      ),
      tries(200),
    );
  });
});

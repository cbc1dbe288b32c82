/**
 * Applies the same log on the last release and on this build. During an upgrade they are replicas of one shard, so
 * they must agree in everything, down to the steps of work that decide whether a command is refused.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { Dice } from "../../../src/data/damage.testkit.ts";
import { call, type Plain, type Shard } from "../../../src/data/data.testkit.ts";
import type { Operation } from "../../../src/data/engine/log/batch.ts";
import type { Meter } from "../../../src/data/engine/limits/meter.ts";
import { BatchBuilder } from "../../../src/data/shard/batch-codec.ts";
import { hasRelease, LAST_RELEASE, RELEASE_IN_HISTORY } from "../../cluster/released.testkit.ts";
import { extent, seeds } from "../../extent.ts";
import { ROOT } from "../../release/scripts/readme.testkit.ts";
import { missing } from "../../requirements.ts";
import { type Build, extract, load, LOW_LIMITS } from "./builds.testkit.ts";
import { anyOperation, mostlyScripts } from "./operations.testkit.ts";

const ENTRIES = extent({ gate: 25, soak: 300 });
/** Short scripts count towards an entry only with their replies, so it takes a lower limit to fill one. */
const SMALL_ENTRIES = {
  ...LOW_LIMITS,
  "const SHORT_SCRIPT_BYTES =": 16_384,
  "const MAX_ENTRY_BYTES =": 15_000,
};

class Replica {
  readonly #build: Build;
  readonly #shard: Shard;
  readonly #meter: Meter;

  constructor(build: Build) {
    this.#build = build;
    this.#shard = new build.Shard();
    // The first meter to end an entry is that of the log.
    const end = vi.spyOn(build.Meter.prototype, "end");
    this.#shard.write();
    this.#meter = end.mock.contexts[0] as Meter;
    end.mockRestore();
  }

  /** The first record that the other replica lacks, or has with another value. */
  recordUnlike(other: Replica): string | null {
    for (const [space, records] of this.#shard.records.spaces) {
      for (const [id, value] of records) {
        const theirs = other.#shard.records.spaces.get(space)?.get(id);
        if (theirs === undefined || Buffer.compare(value, theirs) !== 0) return JSON.stringify([space, id]);
      }
    }
    return null;
  }

  /** All that the entry has brought about, besides records. `seen` is what clients can tell. */
  apply(
    payload: Uint8Array,
    clusterVersion: number,
    countsScripts: boolean,
  ): {
    readonly replies: Plain[];
    readonly seen: Record<string, string>;
    readonly rest: Record<string, string>;
  } {
    const { machine, records, expiries } = this.#shard;
    const { plain, decodeBatch } = this.#build;
    const { revision } = machine.history;
    const work: number[] = [];
    const batch = { ...decodeBatch(payload), clusterVersion };
    const run = machine.start(batch, {
      onOperationDone: () => {
        const operation = batch.operations[work.length]!;
        const isScript = operation.kind === "command" && operation.spec.name === ".script";
        work.push(isScript && !countsScripts ? 0 : this.#meter.work);
      },
    });
    let step = run.next();
    while (step.type !== "done")
      step = run.next(step.type === "load" ? step.requests.map((range) => records.load(range)) : undefined);
    const seen = {
      events: JSON.stringify(machine.history.after(revision, "", Infinity), withText),
      causes: JSON.stringify(machine.history.after(revision, "", Infinity, true), (name, value: unknown) =>
        name === "value" ? undefined : value,
      ),
      // A script that starts over tells of its expiries again.
      expiries: [...new Set(expiries.splice(0))].join(),
      bytes: String(machine.bound?.size?.isComplete === true && machine.bound.size.bytes),
    };
    const rest = {
      work: work.join(),
      meta: textOf(machine.encodeMeta()),
      dropped: [...records.dropped].sort().join(),
    };
    return { replies: step.replies.map(plain), seen, rest };
  }
}

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");
const withText = (_name: string, value: unknown): unknown =>
  value instanceof Uint8Array ? textOf(value) : typeof value === "bigint" ? `${value}n` : value;

const command = (...words: Parameters<typeof call>): Operation => ({ kind: "command", ...call(...words) });

/** With `isUpgraded`, each build runs at its own cluster version. Returns the texts of all replies. */
function replay(
  reference: Build,
  current: Build,
  seed: number,
  isUpgraded = false,
  storesAlike = true,
): string {
  const [old, now] = [new Replica(reference), new Replica(current)];
  const [dice, builder] = [new Dice(seed), new BatchBuilder()];
  // Version 4 has no meter, and other limits for scripts.
  const clusterVersion = seed % 4 === 0 && !isUpgraded ? 4 : reference.PEER_VERSION;
  const next = isUpgraded ? mostlyScripts : anyOperation;
  let [time, sequence, texts] = [1_700_000_000_000, 0, ""];
  for (let entry = 0; entry < ENTRIES; entry++) {
    // Under a size limit, every write is counted as it is made.
    if (seed % 4 === 3 && entry === (isUpgraded ? 20 : 5))
      builder.add(command(".bound", 1, 10_000_000, "allkeys-lru"));
    if (seed % 4 === 3 && entry > 20) builder.add(command(".measure"));
    for (let left = dice.pick([1, 5, 30]); left > 0; left--) {
      const serial = { node: 1, epoch: 1, after: sequence, sequence: sequence + 1, acknowledged: sequence };
      builder.add(clusterVersion > 4 ? { ...next(dice), serial } : next(dice));
      sequence++;
    }
    time += dice.pick([0, 1, 200]);
    const payload = builder.finish({ time, seed: entry, maxValueBytes: 1 << 16, clusterVersion });
    const [expected, actual] = [
      old.apply(payload, clusterVersion, !isUpgraded),
      now.apply(payload, isUpgraded ? current.PEER_VERSION : clusterVersion, !isUpgraded),
    ];
    const [wanted, given] = [expected, actual].map(({ replies }) =>
      replies.map((reply) => JSON.stringify(reply, withText)),
    );
    expect(given, `seed ${seed}, entry ${entry}`).toEqual(wanted);
    const stored = storesAlike && [actual.rest, now.recordUnlike(old), old.recordUnlike(now)];
    expect([actual.seen, stored], `seed ${seed}, entry ${entry}`).toEqual([
      expected.seen,
      storesAlike && [expected.rest, null, null],
    ]);
    dice.hear(expected.replies);
    texts += wanted!.join();
  }
  return texts;
}

describe.skipIf(missing(RELEASE_IN_HISTORY, !hasRelease()))("beside the last release", () => {
  let folder: string;
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), "kvorum-replay-"));
    extract(join(folder, "release"), LAST_RELEASE);
  });
  afterAll(() => rmSync(folder, { recursive: true }));

  test.each([
    ["its limits", {}, [/nested its calls/, /given up/, /WRONGTYPE/]],
    [
      "low limits",
      SMALL_ENTRIES,
      [/more than 400 records/, /The script wrote more/, /answered [\d.]+ MiB already/],
    ],
  ])("a shard under %s has the same replies, events and records", async (name, limits, failures) => {
    const released = await load(join(folder, "release"), join(folder, `released, ${name}`), limits);
    const current = await load(ROOT, join(folder, `current, ${name}`), limits);
    const met = new Set<RegExp>();
    for (const seed of seeds(extent({ gate: 4, soak: 24 }))) {
      const replies = replay(released, current, seed);
      for (const failure of failures) if (failure.test(replies)) met.add(failure);
    }
    expect(met).toEqual(new Set(failures));
  });

  const ALWAYS_TRIED = { "const MAX_SKIPPED_CALLS =": 0 };
  const SEEDS = extent({ gate: 3, soak: 24 });

  test("so has an upgraded shard, whose short scripts run on open keys", async () => {
    const released = await load(join(folder, "release"), join(folder, "released"), {});
    const current = await load(ROOT, join(folder, "upgraded"), {
      ...ALWAYS_TRIED,
      "const MAX_PACKED_FIELDS =": 0,
    });
    for (const seed of seeds(SEEDS))
      expect(replay(released, current, seed, true)).toMatch(/nested its calls/);
  });

  test("with packed hashes, its records differ, but not its replies and events", async () => {
    const released = await load(join(folder, "release"), join(folder, "released"), {});
    const current = await load(ROOT, join(folder, "packing"), ALWAYS_TRIED);
    for (const seed of seeds(SEEDS))
      expect(replay(released, current, seed, true, false)).toMatch(/nested its calls/);
  });

  test("under low limits, upgraded replicas agree whether or not they try short runs", async () => {
    const limits = { ...SMALL_ENTRIES, ...ALWAYS_TRIED };
    const never = await load(ROOT, join(folder, "never short"), { ...limits, "const MAX_SCRIPT_STEPS =": 0 });
    const current = await load(ROOT, join(folder, "often short"), limits);
    const replies = [...seeds(SEEDS)].map((seed) => replay(never, current, seed, true));
    expect(replies.join()).toMatch(/MiB already/);
  });
});

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { tries } from "../../../test/extent.ts";
import { CONFLICTS, type Conflicts } from "../../core/replication/replications.ts";
import { call, plain } from "../data.testkit.ts";
import { atOnce } from "../engine/work.ts";
import { splitAddress } from "./address.ts";
import { withoutOwnRemoved } from "./cells.ts";
import { decodeDelta, type Store, storesOf } from "./delta.ts";
import { causal, dotMap } from "./lattices/causal.testkit.ts";
import { knows } from "./lattices/index.ts";
import { type Replica, threeReplicas } from "./merging.testkit.ts";
import { checkRecords } from "./records.testkit.ts";
import { TOMBSTONE_MS } from "./stamped.ts";

const keys = fc.constantFrom("a", "b");
const parts = fc.constantFrom("x", "y", "z");

const words: fc.Arbitrary<readonly [string, ...(string | number)[]]> = fc.oneof(
  fc.tuple(fc.constant("SET"), keys, fc.constantFrom("0", "5", "text")),
  fc.tuple(fc.constant("INCRBY"), keys, fc.integer({ min: -3, max: 3 })),
  fc.tuple(fc.constant("PEXPIRE"), keys, fc.constantFrom(1, 50)),
  fc.tuple(fc.constant("PERSIST"), keys),
  fc.tuple(fc.constant("SADD"), keys, parts),
  fc.tuple(fc.constant("SREM"), keys, parts),
  fc.tuple(fc.constant("HSET"), keys, parts, fc.constantFrom("1", "v")),
  fc.tuple(fc.constant("HINCRBY"), keys, parts, fc.integer({ min: -3, max: 3 })),
  fc.tuple(fc.constant("HDEL"), keys, parts),
  fc.tuple(fc.constantFrom("ZADD", "ZINCRBY"), keys, fc.integer({ min: -3, max: 3 }), parts),
  fc.tuple(fc.constant("ZREM"), keys, parts),
  fc.tuple(fc.constant("ZREMRANGEBYRANK"), keys, fc.nat(1), fc.nat(1)),
  fc.tuple(fc.constant("DEL"), keys),
  fc.tuple(fc.constant(".expire")),
  fc.tuple(fc.constant(".flush")),
);

const who = fc.nat(2);
type Step =
  | {
      readonly do: "write";
      readonly at: number;
      readonly batch: readonly (readonly [string, ...(string | number)[]])[];
    }
  | { readonly do: "deliver"; readonly from: number; readonly to: number; readonly nth: number }
  | {
      readonly do: "pull" | "leaf" | "read";
      readonly from: number;
      readonly to: number;
      readonly nth: number;
    }
  | { readonly do: "restart" | "wait"; readonly at: number };

const delivery = fc.record({
  do: fc.constant("deliver" as const),
  from: who,
  to: who,
  nth: fc.nat(30),
});
const write = fc.record({
  do: fc.constant("write" as const),
  at: who,
  batch: fc.array(words, { minLength: 1, maxLength: 3 }),
});
const steps: fc.Arbitrary<Step[]> = fc.array(
  fc.oneof(
    { weight: 6, arbitrary: write },
    { weight: 6, arbitrary: delivery },
    {
      weight: 2,
      arbitrary: fc.record({
        do: fc.constantFrom("pull" as const, "leaf" as const, "read" as const),
        from: who,
        to: who,
        nth: fc.nat(30),
      }),
    },
    {
      weight: 1,
      arbitrary: fc.record({ do: fc.constantFrom("restart" as const, "wait" as const), at: who }),
    },
  ),
  { maxLength: 40, size: "max" },
);

const READS = [
  ["GET", "a"],
  ["GET", "b"],
  ["SMEMBERS", "a"],
  ["HGETALL", "a"],
  ["SCARD", "b"],
  ["ZRANGE", "a", 0, -1, "WITHSCORES"],
  ["TYPE", "a"],
  ["EXISTS", "a", "b"],
  [".dbsize"],
] as const;

class Story {
  readonly replicas: Replica[];
  readonly deltas: Uint8Array[][] = [[], [], []];

  constructor(conflicts: Conflicts = "siblings") {
    this.replicas = threeReplicas(conflicts);
  }

  take(step: Step): void {
    switch (step.do) {
      case "write":
        this.replicas[step.at]!.write(...step.batch.map(([name, ...args]) => call(name, ...args)));
        break;
      case "deliver":
        this.deliver(step.from, step.to, step.nth);
        break;
      case "pull":
        this.replicas[step.to]!.pull(this.replicas[step.from]!);
        break;
      case "leaf":
        this.pullLeaves(step.from, step.to);
        break;
      case "read":
        this.repair(step.from, step.to, step.nth);
        break;
      case "restart":
        this.restart(step.at);
        break;
      case "wait":
        this.replicas[step.at]!.time += 40;
    }
  }

  /** Deltas of all incarnations: a delta may come late. */
  sent(from: number): readonly Uint8Array[] {
    return [...this.deltas[from]!, ...this.replicas[from]!.deltas];
  }

  deliver(from: number, to: number, nth: number): void {
    const sent = this.sent(from);
    if (from !== to && sent.length > 0) this.replicas[to]!.merge(sent[nth % sent.length]!);
  }

  pullLeaves(from: number, to: number): void {
    const [a, b] = [this.replicas[from]!, this.replicas[to]!];
    const trees = [a.shard.summary.tree, b.shard.summary.tree] as const;
    const leaves: number[] = [];
    for (let leaf = 0; leaf < trees[0].leaves; leaf++) {
      const { high, low } = trees[0].hashOf(trees[0].firstLeaf + leaf);
      if (!trees[1].has(trees[1].firstLeaf + leaf, high, low)) leaves.push(leaf);
    }
    const answer = a.query({ type: "leaves", leaves: leaves.slice(0, 2), maxBytes: 1 });
    if (answer.type === "leaves") b.merge(answer.delta);
  }

  repair(from: number, to: number, nth: number): void {
    const [name, ...args] = READS[nth % (READS.length - 1)]!;
    const { reading } = this.replicas[to]!.read(call(name, ...args), true);
    const answer = this.replicas[from]!.query({
      type: "reading",
      reading: reading!.what,
      digest: reading!.digest,
    });
    if (answer.type === "reading" && answer.delta !== null) this.replicas[to]!.merge(answer.delta);
  }

  restart(at: number): void {
    const before = this.replicas[at]!;
    this.deltas[at]!.push(...before.deltas);
    const after = before.reopened();
    expect(after.shard.encodeMeta()).toEqual(before.shard.encodeMeta());
    after.time = before.time;
    this.replicas[at] = after;
  }

  heal(): void {
    const latest = Math.max(...this.replicas.map(({ time }) => time));
    // A replica learns of an expiry in the first round, and removes the value in the second: that is a write.
    for (let round = 0; round < 3; round++)
      for (const one of this.replicas) {
        one.time = latest;
        one.run(".expire", latest);
        for (const other of this.replicas) if (other !== one) one.pull(other);
      }
  }
}

test.each(CONFLICTS.filter((conflicts) => conflicts !== "latest"))(
  "%s: replicas converge despite lost, late and duplicate deltas and restarts",
  async (conflicts) => {
    await fc.assert(
      fc.property(steps, (script) => {
        const story = new Story(conflicts);
        for (const step of script) story.take(step);
        story.heal();
        const [first, ...others] = story.replicas as [Replica, Replica, Replica];
        const items = first.items();
        const replies = READS.map(([name, ...args]) => first.run(name, ...args));
        for (const other of others) {
          expect(other.items()).toEqual(items);
          expect(other.shard.summary.tree.root).toEqual(first.shard.summary.tree.root);
          expect(other.shard.summary.context()).toEqual(first.shard.summary.context());
          expect(READS.map(([name, ...args]) => other.run(name, ...args))).toEqual(replies);
        }
        for (const from of [0, 1, 2])
          for (const delta of story.sent(from)) for (const to of story.replicas) to.merge(delta);
        for (const one of story.replicas) {
          expect(one.items()).toEqual(items);
          checkRecords(one);
        }
      }),
      tries(15, 400),
    );
  },
);

const states = causal("items", dotMap<Store>({ ...storesOf(2), ...anyStore() }));

/** Every address has stores of one kind: the oracle needs one that tells them apart. */
function anyStore(): Pick<ReturnType<typeof storesOf>, "join" | "isEmpty" | "dots"> {
  const of = (store: Store): ReturnType<typeof storesOf> => storesOf("writes" in store ? 1 : 2);
  const isNone = (store: Store): boolean => Array.isArray(store) && store.length === 0;
  return {
    isEmpty: (store) => of(store).isEmpty(store),
    dots: (store) => of(store).dots(store),
    join(left, leftKnows, right, rightKnows) {
      const kind = isNone(left) ? of(right) : of(left);
      return kind.join(
        isNone(left) ? kind.empty : left,
        leftKnows,
        isNone(right) ? kind.empty : right,
        rightKnows,
      );
    },
  };
}

/** A delta as the oracle sees it. */
function stateOf(delta: Uint8Array): typeof states.bottom {
  const { context, items } = atOnce(decodeDelta(delta));
  const written = items.filter(({ kind, store }) => !storesOf(kind).isEmpty(store));
  return { context, store: new Map(written.map((one) => [one.address, one.store])) };
}

test("deltas of one replica that are sent as one are their join", async () => {
  await fc.assert(
    fc.property(fc.array(fc.oneof(write, delivery), { maxLength: 40 }), fc.nat(10), (script, from) => {
      const story = new Story();
      for (const step of script) story.take(step);
      for (const { deltas, shortDeltas, shard } of story.replicas) {
        const some = deltas.slice(from);
        const join = some.reduce((state, delta) => states.join(state, stateOf(delta)), states.bottom);
        expect(stateOf(shard.summary.joined(shortDeltas.slice(from)))).toEqual(join);
      }
    }),
    tries(60),
  );
});

test("a replica holds the join of the deltas that it had, whatever their order", async () => {
  await fc.assert(
    fc.property(fc.array(fc.oneof(write, delivery), { maxLength: 40 }), (script) => {
      const story = new Story();
      const oracle = story.replicas.map(() => states.bottom);
      const join = (at: number, bytes: Uint8Array): void => {
        const { context, store } = states.join(oracle[at]!, stateOf(bytes));
        const { replica } = story.replicas[at]!.shard;
        const kept = [...store].map(
          ([address, one]) => [address, "counts" in one ? withoutOwnRemoved(one, replica) : one] as const,
        );
        oracle[at] = { context, store: new Map(kept.filter(([, one]) => !anyStore().isEmpty(one))) };
      };
      for (const step of script) {
        if (step.do === "write") {
          const batch = step.batch.filter(([name]) => name !== ".expire");
          const before = story.replicas[step.at]!.deltas.length;
          story.take({ ...step, batch });
          for (const delta of story.replicas[step.at]!.deltas.slice(before)) join(step.at, delta);
        } else {
          story.take(step);
          const sent = story.sent(step.from);
          if (step.from !== step.to && sent.length > 0) join(step.to, sent[step.nth % sent.length]!);
        }
      }
      for (const [at, one] of story.replicas.entries()) {
        const held = atOnce(decodeDelta(one.page()));
        expect(held.context).toEqual(oracle[at]!.context);
        expect(new Map(held.items.map((item) => [item.address, item.store]))).toEqual(oracle[at]!.store);
        for (const { address, store } of held.items)
          for (const dot of storesOf(splitAddress(address).kind).dots(store))
            expect(knows(held.context, dot)).toBe(true);
      }
    }),
    tries(60),
  );
});

test("a log repeated from any state that was stored gives the same bytes and replies", async () => {
  await fc.assert(
    fc.property(steps, fc.nat(30), fc.constantFrom(...CONFLICTS), (script, at, conflicts) => {
      const story = new Story(conflicts);
      const early = script.slice(0, at);
      for (const step of early) if (step.do !== "restart") story.take(step);
      const stored = story.replicas.map((one) => ({ copy: one.reopened(), from: one.log.length }));
      for (const step of script.slice(at)) if (step.do !== "restart") story.take(step);
      for (const [i, { copy, from }] of stored.entries()) {
        const one = story.replicas[i]!;
        for (const entry of one.log.slice(from)) copy.apply(entry).map(plain);
        expect(copy.records.dump()).toEqual(one.records.dump());
        expect(copy.shard.encodeMeta()).toEqual(one.shard.encodeMeta());
        expect(copy.deltas).toEqual(one.deltas.slice(one.deltas.length - copy.deltas.length));
        expect(copy.shard.summary.tree.root).toEqual(one.shard.summary.tree.root);
      }
    }),
    tries(15, 400),
  );
});

test.each([
  ["max", Math.max],
  ["min", Math.min],
] as const)(
  "a %s register never goes back at any replica, and ends as the join of all writes",
  async (conflicts, best) => {
    const join = (a: number | null, b: number | null): number | null =>
      a === null || b === null ? (a ?? b) : best(a, b);
    await fc.assert(
      fc.property(
        steps,
        fc.iterator(fc.integer({ min: -30, max: 30 }), { minLength: Infinity }),
        (script, numbers) => {
          const story = new Story(conflicts);
          const shown = (): (number | null)[] =>
            story.replicas.map((one) => JSON.parse(one.run("GET", "a") as string) as number | null);
          let all: number | null = null;
          for (const step of script) {
            const before = shown();
            if (step.do === "write") {
              const value = Number(numbers.next().value) / 2;
              story.replicas[step.at]!.run("SET", "a", value);
              all = join(all, value);
            } else story.take(step);
            expect(shown().map((now, at) => join(before[at]!, now))).toEqual(shown());
          }
          story.heal();
          expect(shown()).toEqual([all, all, all]);
        },
      ),
      tries(10, 300),
    );
  },
);

test("a set decided by timestamps ends as its model does, and stays so once its tombstones are gone", async () => {
  await fc.assert(
    fc.property(
      steps,
      fc.iterator(fc.tuple(fc.boolean(), parts), { minLength: Infinity }),
      (script, changes) => {
        const story = new Story("timestamps");
        // Each write has a later stamp than all before it, so the model is a plain set.
        const model = new Set<string>();
        let wall = story.replicas[0]!.time;
        for (const step of script) {
          if (step.do === "write") {
            const [adds, member] = changes.next().value as [boolean, string];
            const one = story.replicas[step.at]!;
            one.time = ++wall;
            one.run(adds ? "SADD" : "SREM", "a", member);
            if (adds) model.add(member);
            else model.delete(member);
          } else story.take(step);
        }
        const members = [...model].sort();
        for (const later of [0, TOMBSTONE_MS]) {
          story.replicas[0]!.time += later;
          story.heal();
          for (const one of story.replicas) {
            for (const from of [0, 1, 2]) for (const delta of story.sent(from)) one.merge(delta);
            expect(one.run(".sscan", "a", "", 10, "*")).toEqual([null, members]);
          }
        }
        for (const one of story.replicas) expect(Object.keys(one.items())).toHaveLength(members.length);
        checkRecords(story.replicas[0]!);
      },
    ),
    tries(10, 300),
  );
});

test("a counter ends as the sum of the increments that no deletion has seen", async () => {
  await fc.assert(
    fc.property(steps, fc.iterator(fc.nat(2), { minLength: Infinity }), (script, choices) => {
      const story = new Story("latest");
      // Each increment adds a bit of its own, so a value tells which of them it includes.
      const bitsAt = (at: number): bigint =>
        BigInt((story.replicas[at]!.run("GET", "a") as string | null) ?? 0);
      let left = 0n;
      for (const [bit, step] of script.entries()) {
        if (step.do !== "write") story.take(step);
        else if (choices.next().value === 0) {
          left &= ~bitsAt(step.at);
          story.replicas[step.at]!.run("DEL", "a");
        } else {
          left |= 1n << BigInt(bit);
          story.replicas[step.at]!.run("INCRBY", "a", 2 ** bit);
        }
      }
      story.heal();
      expect([0, 1, 2].map(bitsAt)).toEqual([left, left, left]);
      for (const one of story.replicas) expect(Object.keys(one.items())).toHaveLength(left === 0n ? 0 : 1);
    }),
    tries(20, 600),
  );
});

test("one string converges under expiries and removals while its replicas are upgraded one by one", async () => {
  const lines = fc.constantFrom("SET a 5", "INCR a", "DEL a", "PEXPIRE a 60", "PEXPIRE a 900", "PERSIST a");
  await fc.assert(
    fc.property(steps, fc.iterator(lines, { minLength: Infinity }), (script, commands) => {
      const story = new Story("latest");
      for (const [index, step] of script.entries()) {
        for (const [at, one] of story.replicas.entries())
          one.clusterVersion = Math.min(8, 5 + Math.floor(index / (2 + 3 * at)));
        const command = String(commands.next().value).split(" ") as [string, ...string[]];
        story.take(step.do === "write" ? { ...step, batch: [command] } : step);
      }
      story.heal();
      for (const one of story.replicas) expect(one.items()).toEqual(story.replicas[0]!.items());
      checkRecords(story.replicas[0]!);
    }),
    tries(10, 300),
  );
});

test("no change of an expiry brings back a value that a deletion has seen", async () => {
  const lines = fc.constantFrom("DEL a", "PEXPIRE a 60", "PEXPIRE a 900", "PERSIST a", ".expire");
  await fc.assert(
    fc.property(steps, fc.iterator(lines, { minLength: Infinity }), (script, commands) => {
      const story = new Story("latest");
      story.replicas[0]!.run("SET", "a", "v", "PX", 50);
      story.heal();
      let isDeleted = false;
      for (const step of script) {
        const command = String(commands.next().value).split(" ") as [string, ...string[]];
        isDeleted ||= step.do === "write" && command[0] === "DEL";
        story.take(step.do === "write" ? { ...step, batch: [command] } : step);
      }
      story.heal();
      fc.pre(isDeleted);
      for (const one of story.replicas) expect(one.run("GET", "a")).toBeNull();
    }),
    tries(20, 600),
  );
});

const WINDOW_MS = 100;

/** The arguments of a rate limiter's PEXPIRE, by the reply to its INCR. Anything may happen between the two. */
const LIMITERS: Readonly<Record<string, (count: number) => readonly (string | number)[] | null>> = {
  "if it gave 1": (count) => (count === 1 ? [WINDOW_MS] : null),
  "if there is none": () => [WINDOW_MS, "NX"],
  "every time": () => [WINDOW_MS],
};

const skews = fc.tuple(fc.nat(150), fc.nat(150), fc.nat(150));

test.each(Object.entries(LIMITERS))(
  "INCR, and EXPIRE %s, leaves no counter without an expiry",
  async (_, expiryAfter) => {
    await fc.assert(
      fc.property(
        steps,
        fc.iterator(fc.nat(5), { minLength: Infinity }),
        fc.oneof(fc.constant([0, 0, 0]), skews),
        (script, choices, ahead) => {
          const story = new Story("latest");
          for (const [at, one] of story.replicas.entries()) one.time += ahead[at]!;
          const unsent: (readonly (string | number)[])[][] = [[], [], []];
          const finish = (at: number): void => {
            for (const words of unsent[at]!.splice(0)) story.replicas[at]!.run("PEXPIRE", "a", ...words);
          };
          for (const step of script) {
            const choice = choices.next().value as number;
            for (const one of story.replicas) one.time += 7 * choice;
            if (step.do !== "write") story.take(step);
            else if (choice === 0) story.replicas[step.at]!.run(".expire");
            else {
              finish(step.at);
              const words = expiryAfter(story.replicas[step.at]!.run("INCR", "a") as number);
              if (words !== null) unsent[step.at]!.push(words);
              if (choice > 2) finish(step.at);
            }
          }
          for (const at of [0, 1, 2]) finish(at);
          story.heal();
          for (const one of story.replicas) expect(one.run("PTTL", "a")).not.toBe(-1);
          story.replicas[0]!.time += 10_000;
          story.heal();
          const items = story.replicas[0]!.items();
          for (const one of story.replicas) {
            expect(one.items()).toEqual(items);
            expect(one.run("INCR", "a")).toBe(1);
            checkRecords(one);
          }
        },
      ),
      tries(20, 600),
    );
  },
);

test.each([
  ["EXPIRE", [["INCR"], ["PEXPIRE", WINDOW_MS]]],
  ["SET", [["SET", 0, "PX", WINDOW_MS]]],
] as const)(
  "a window that began with %s takes its increments with it, and leaves those of the next",
  async (_, opening) => {
    await fc.assert(
      fc.property(steps, steps, (during, later) => {
        const story = new Story("latest");
        const [first, second] = story.replicas as [Replica, Replica];
        // The others may count before they hear of the expiry, and go on after it has passed.
        for (const [at, [name, ...args]] of opening.entries()) {
          first.run(name, "a", ...args);
          if (at === 0) for (const other of story.replicas.slice(1)) other.pull(first);
        }
        for (const step of during) {
          if (step.do === "write") story.replicas[step.at]!.run("INCR", "a");
          else if (step.do !== "wait" && step.do !== "restart") story.take(step);
        }
        for (const one of story.replicas) one.time += WINDOW_MS;
        const starters = [first, second].filter((one) => one.run("GET", "a") === null);
        for (const one of story.replicas) if (one.run("GET", "a") !== null) one.run("INCR", "a");
        for (const one of starters) {
          expect(one.run("INCRBY", "a", 1000)).toBe(1000);
          one.run("PEXPIRE", "a", 60_000);
        }
        for (const step of later) {
          if (step.do !== "write") story.take(step);
          expect(story.replicas[0]!.run("GET", "a")).toMatch(/^[12]000$/);
        }
        story.heal();
        for (const one of story.replicas) expect(one.run("GET", "a")).toBe(String(1000 * starters.length));
      }),
      tries(20, 600),
    );
  },
);

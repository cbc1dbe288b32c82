import * as fc from "fast-check";
import { expect, test } from "vitest";
import { tries } from "../../../../test/extent.ts";
import { binaryString } from "../../../core/bytes.ts";
import { bytes, Shard } from "../../data.testkit.ts";
import type { Call } from "../../../api/types/call.ts";
import * as queueCalls from "../../../api/types/queue/calls.ts";
import { JOB_STATES } from "../../../api/types/queue/limits.ts";
import { Model, type ModelJob } from "./model.testkit.ts";
import { TestQueue } from "./queues.testkit.ts";

const steps = fc.record({
  verb: fc.constantFrom(
    ...([
      "add",
      "add",
      "add",
      "child",
      "take",
      "take",
      "take",
      "ack",
      "ack",
      "fail",
      "release",
      "renew",
      "pass",
      "pass",
      "retry",
      "remove",
      "limit",
    ] as const),
  ),
  pick: fc.nat(11),
  flag: fc.boolean(),
  ms: fc.constantFrom(10, 20, 50),
  given: fc.record({
    id: fc.constantFrom(undefined, undefined, "a", "b"),
    group: fc.constantFrom(undefined, "g", "h"),
    delay: fc.constantFrom(undefined, undefined, 0, 30),
    priority: fc.constantFrom(0, 0, 100, -100),
    attempts: fc.constantFrom(1, 2, 4),
    keep: fc.constantFrom(0, 40),
  }),
});
type Step = typeof steps extends fc.Arbitrary<infer T> ? T : never;

class Pair {
  readonly queue = new TestQueue();
  readonly model = new Model(this.queue.time);
  /** The newest first, stale ones included. */
  readonly #receipts: string[] = [];

  step({ verb, pick, flag, ms, given }: Step, data: string): void {
    const { queue, model } = this;
    const { now } = model;
    const among = (jobs: readonly ModelJob[]): ModelJob | undefined => jobs[pick % jobs.length];
    const receipt = this.#receipts[pick % 3] ?? "1-1";
    const held = model.in("active").find((job) => job.receipt === receipt);
    const settle = (call: Call<unknown>, inModel: (job: ModelJob) => void): void => {
      if (held !== undefined) {
        queue.ask(call);
        return inModel(held);
      }
      const before = queue.records.dump();
      expect(() => queue.ask(call)).toThrow(/^FENCED/);
      expect(queue.records.dump()).toEqual(before);
    };
    switch (verb) {
      case "add":
      case "child": {
        const parent = verb === "child" ? among(model.unfinished) : undefined;
        const replace = flag && parent === undefined && given.id !== undefined;
        const optional = flag && parent !== undefined;
        const job = { ...given, data: bytes(data), backoff: 0, replace, optional, parent: parent?.id };
        const expected = model.add(data, given, replace, parent, optional);
        if (expected === "refused") return expect(() => queue.ask(queueCalls.add([job]))).toThrow("group");
        return expect(queue.ask(queueCalls.add([job]))).toEqual([expected]);
      }
      case "take":
        return this.#take(1 + (pick % 3), ms);
      case "ack":
        return settle(queueCalls.ack({ receipt, result: bytes(data) }), (job) =>
          model.change(job, { phase: "completed", endsAt: now }),
        );
      case "fail":
        return settle(queueCalls.fail(receipt, "no", { delay: ms }), (job) => model.fail(job, now + ms));
      case "release":
        return settle(queueCalls.release(receipt, flag ? ms : 0), (job) =>
          model.change(job, { phase: "open", attempt: job.attempt - 1, dueAt: flag ? now + ms : job.dueAt }),
        );
      case "renew":
        if (held !== undefined) held.endsAt = Math.max(held.endsAt, now + ms);
        return expect(queue.ask(queueCalls.renew(ms, [receipt]))).toEqual([held !== undefined]);
      case "pass":
        queue.time += ms;
        return model.pass(ms);
      case "retry": {
        const job = among(model.in("dead"));
        if (job !== undefined) model.change(job, { phase: "open", attempt: 0, expiries: 0, dueAt: now });
        return expect(queue.ask(queueCalls.retry([job?.id ?? "a"])).done).toBe(job === undefined ? 0 : 1);
      }
      case "remove": {
        const job = among(model.jobs);
        if (job !== undefined) model.remove(job);
        return expect(queue.ask(queueCalls.remove([job?.id ?? "a"]))).toBe(job === undefined ? 0 : 1);
      }
      case "limit":
        model.paused = pick === 5;
        model.concurrency = flag ? 2 : null;
        queue.ask(model.paused ? queueCalls.pause() : queueCalls.resume());
        return queue.ask(queueCalls.limit(model));
    }
  }

  #take(count: number, lease: number): void {
    const expected = this.model.take(count, lease);
    const taken = this.queue.take(count, lease);
    expect(taken.map(({ id, data, attempt }) => [id, binaryString(data), attempt])).toEqual(
      expected.map(({ id, data, attempt }) => [id, data, attempt]),
    );
    for (const [i, { receipt }] of taken.entries()) {
      expect(this.#receipts).not.toContain(receipt);
      this.#receipts.unshift(receipt);
      expected[i]!.receipt = receipt;
    }
  }

  compare(): void {
    const { queue, model } = this;
    const ids = (jobs: readonly { readonly id: string }[]): string =>
      jobs
        .map(({ id }) => id)
        .sort()
        .join();
    expect(JOB_STATES.map((state) => ids(queue.ask(queueCalls.list(state)).jobs))).toEqual(
      JOB_STATES.map((state) => ids(model.in(state))),
    );
    const ages = model.in("waiting").map(({ dueAt }) => model.now - dueAt);
    expect(queue.ask(queueCalls.stats())).toMatchObject({
      oldestAge: Math.max(0, ...ages),
      heldGroups: model.in("dead").filter(({ given }) => given.group !== undefined).length,
    });
  }
}

test("a queue does what its model does, leaks no record, and is the same on a replica", async () => {
  await fc.assert(
    fc.property(fc.array(steps, { maxLength: 100, size: "max" }), fc.boolean(), (all, isLimited) => {
      const pair = new Pair();
      pair.model.rate = isLimited ? { max: 3, per: 30 } : null;
      pair.queue.ask(queueCalls.limit(pair.model));
      for (const [i, step] of all.entries()) {
        pair.step(step, `data ${i}`);
        pair.compare();
      }
      const replica = new Shard();
      for (const payload of pair.queue.log) replica.apply(payload);
      expect(replica.records.dump()).toEqual(pair.queue.records.dump());
      pair.queue.expectNoLeak();
    }),
    tries(40, 1200),
  );
});

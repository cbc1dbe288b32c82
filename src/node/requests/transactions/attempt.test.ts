import { expect, onTestFinished, test } from "vitest";
import type { GroupId, NodeId } from "../../../core/ids.ts";
import type { DatabaseKey } from "../../../core/keys/databases.ts";
import { SetReply } from "../../../core/reply.ts";
import { failureReply } from "../../../data/engine/failures.ts";
import { MAX_ELEMENTS, ofProcess } from "../../../data/engine/limits/cost.ts";
import { attemptId, VERDICT } from "../../../data/engine/log/transaction-steps.ts";
import { commandCall } from "../../../sim/operations/workload.ts";
import { CommitAttempt } from "./attempt.ts";
import { TransactionRounds } from "./rounds.ts";
import { retryStep, type Shards, type StepCallback } from "./shards.ts";

/** The steps that group 2 has got from an attempt on groups 1 to 3, once group 1 has refused it. */
function stepsOfRefusedAttempt(): { readonly type: string; readonly answer: StepCallback }[] {
  const sent = new Map([1, 2, 3].map((group) => [group, [] as { type: string; answer: StepCallback }[]]));
  const shards: Shards = {
    clock: { now: () => 0 } as Shards["clock"],
    isGone: () => false,
    isClosing: () => false,
    send: (group, { step }, _deadline, _ack, answer) => sent.get(group)!.push({ type: step!.type, answer }),
  };
  const groups = [...sent.keys()] as GroupId[];
  const calls = groups.map((group) => commandCall("incr", String(group)));
  const commit = {
    transaction: { kind: "transaction", calls, watched: [] },
    groupOf: ({ key }: DatabaseKey) => Number(String.fromCharCode(...key)) as GroupId,
    isApart: () => false,
    groups,
    decider: groups[2]!,
    deadline: 5000,
    ack: undefined,
  } as const;
  const attempt = new CommitAttempt(shards, attemptId(1, 1 as NodeId, 1), commit, () => undefined);
  attempt.start({ inOrder: false, timeoutMs: 2000 });
  sent.get(1)![0]!.answer(failureReply("contended"), null);
  return sent.get(2)!;
}

test("an abort that has overtaken its prepare is sent again", () => {
  const steps = stepsOfRefusedAttempt();
  steps[1]!.answer([VERDICT.done, null], null);
  steps[0]!.answer([VERDICT.done, [1]], null);
  expect(steps.map(({ type }) => type)).toEqual(["prepare", "finish", "finish"]);
});

test("an abort that follows its prepare is sent once", () => {
  const steps = stepsOfRefusedAttempt();
  steps[0]!.answer([VERDICT.done, [1]], null);
  steps[1]!.answer([VERDICT.done, null], null);
  expect(steps.map(({ type }) => type)).toEqual(["prepare", "finish"]);
});

test("a step for a shard that was dropped fails at once", () => {
  const failure = failureReply("unknown-keyspace");
  const shards: Shards = {
    clock: { now: () => 0 } as Shards["clock"],
    isGone: () => true,
    isClosing: () => false,
    send: (_group, _transaction, _deadline, _ack, answer) => answer(failure, null),
  };
  const answers: unknown[] = [];
  retryStep(shards, 1 as GroupId, { type: "inquire", id: attemptId(1, 1 as NodeId, 1) }, (answer) =>
    answers.push(answer),
  );
  expect(answers).toEqual([failure]);
});

test("a node combines only as many elements of several shards as fit its heap", () => {
  onTestFinished(() => void (ofProcess.maxReadElements = MAX_ELEMENTS));
  ofProcess.maxReadElements = 12;
  const union = commandCall("sunion", "1", "2");
  const rounds = new TransactionRounds(
    [union, union],
    ({ key }) => key[0] as GroupId,
    () => true,
  );
  while (rounds.left.length > 0) {
    for (const each of rounds.assign().values())
      each.replies = each.calls.map(() => new SetReply([Uint8Array.of(1)]));
    rounds.collect();
  }
  expect(rounds.replies).toEqual([
    expect.any(SetReply),
    expect.objectContaining({ message: expect.stringMatching(/holds 3 elements/) }),
  ]);
});

import { expect, test } from "vitest";
import { binaryBytes, binaryString, ByteWriter } from "../../core/bytes.ts";
import { nodeId } from "../../core/ids.ts";
import type { OrderedBase } from "../replicas/log/ordered-base.ts";
import { damageVoter } from "./damage-votes.ts";

const [VOTER, LEARNER] = [2, 3];
const VOTE = { type: "vote", index: 7, digest: 99, isProposer: false };

function answersTo(from: number, ...messages: readonly unknown[]): unknown[] {
  const sent: unknown[] = [];
  const receive = damageVoter(
    {
      configuration: { voters: [1, VOTER] },
      host: {
        frameStart: () => new Uint8Array(0),
        send: (_to: number, bytes: Uint8Array) => sent.push(JSON.parse(binaryString(bytes.subarray(2)))),
      },
    } as unknown as OrderedBase,
    () => undefined,
  );
  for (const message of messages) {
    const writer = new ByteWriter();
    writer.u8(0xff);
    writer.bytes(binaryBytes(JSON.stringify(message)));
    receive(nodeId(from), writer.finish());
  }
  return sent;
}

test("an old voter gets its own vote back, and that answer gets none", () => {
  const answers = answersTo(VOTER, VOTE, { ...VOTE, type: "outcome" });
  expect(answers).toMatchObject([
    { ...VOTE, isProposer: true },
    { type: "heard", index: 7 },
  ]);
  expect(answersTo(VOTER, ...answers)).toEqual([]);
});

test("only a learner that keeps asking gets an outcome", () => {
  const votes = Array.from({ length: 21 }, () => VOTE);
  expect(answersTo(VOTER, ...votes).at(-1)).toMatchObject({ type: "vote" });
  expect(answersTo(LEARNER, ...votes).slice(-2)).toMatchObject([
    { type: "vote" },
    { type: "outcome", digest: 99 },
  ]);
});

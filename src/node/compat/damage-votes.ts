/**
 * A replica of 1.2.0 that has refused a write as damaged applies nothing more until its peers have voted on that entry.
 * This replica agrees with every vote. The messages are JSON, after a byte with which no protocol begins a message.
 */
import { binaryBytes, binaryString, ByteReader, ByteWriter, CodecError } from "../../core/bytes.ts";
import type { NodeId } from "../../core/ids.ts";
import type { OrderedBase } from "../replicas/log/ordered-base.ts";

const TAG = 0xff;
/** A vote is repeated every 50 ms. */
const REPEATS_FOR_OUTCOME = 20;

interface Message {
  readonly type: string;
  readonly index?: number;
  /** Of the sender's refusals; 0 while it copies the shard from a peer. */
  readonly digest?: number;
  readonly isProposer?: boolean;
  readonly isAnswer?: boolean;
}

export const isAboutDamage = (bytes: Uint8Array): boolean => bytes[0] === TAG;

export function damageVoter(
  replica: OrderedBase,
  proposeNoOp: () => void,
): (from: NodeId, bytes: Uint8Array) => void {
  const { host, group, machine } = replica;
  let votesOfLearners = 0;

  function answerTo(
    from: NodeId,
    { type, index = 0, digest = 0, isAnswer = false }: Message,
  ): Message | null {
    // Only a newer snapshot can replace the state of a replica that copies.
    if (type === "no-op" && replica.isLeader && machine.lastIndex <= replica.appliedIndex) proposeNoOp();
    // An answer can outlive the old process that asked, and must not go back and forth.
    if (digest === 0 || isAnswer) return null;
    if (type === "outcome") return { type: "heard", index };
    // A learner accepts only an outcome. It should hear that of an intact old voter first, which would else copy it.
    if (!replica.configuration.voters.includes(from) && ++votesOfLearners > REPEATS_FOR_OUTCOME)
      return { type: "outcome", index, digest };
    return { type: "vote", index, digest, isProposer: true, isAnswer: true };
  }

  return (from, bytes) => {
    const message = decode(bytes);
    if (message === null) return host.logger.warn({ group, from }, "dropped a malformed message");
    const answer = answerTo(from, message);
    if (answer === null) return;
    const writer = new ByteWriter(128);
    writer.raw(host.frameStart(group, host.era));
    writer.u8(TAG);
    writer.bytes(binaryBytes(JSON.stringify(answer)));
    host.send(from, writer.finish());
  };
}

function decode(bytes: Uint8Array): Message | null {
  try {
    return JSON.parse(binaryString(new ByteReader(bytes.subarray(1)).bytes())) as Message;
  } catch (error) {
    if (error instanceof CodecError || error instanceof SyntaxError) return null;
    throw error;
  }
}

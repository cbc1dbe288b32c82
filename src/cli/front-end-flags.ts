/** `--answer` and `--order`, for all commands that create a keyspace. */
import { type Answer, ANSWERS, ORDERINGS, type ReplicationChoice } from "../core/replications.ts";
import { oneOf } from "./failure.ts";

export interface FrontEndFlags {
  readonly answer?: string;
  readonly order?: string;
}

export const answerOption = (usual: Answer): readonly [string, string] => [
  "--answer <when>",
  `active: first (one replica stores a write, which can be lost with it) or uniform (a majority does) (default: ${usual})`,
];

export const ORDER_OPTION = [
  "--order <by>",
  "active: sequencer, or agreed (by priorities, without one) (default: sequencer)",
] as const;

export function frontEndChoice(flags: FrontEndFlags): Pick<ReplicationChoice, "answer" | "order"> {
  const answer = oneOf("--answer", ANSWERS, flags.answer);
  const order = oneOf("--order", ORDERINGS, flags.order);
  return { ...(answer && { answer }), ...(order && { order }) };
}

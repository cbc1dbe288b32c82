import { plain, type Story } from "../../sim/stories.testkit.ts";
import { commandCall } from "../../sim/operations/workload.ts";
import type { BlockOptions } from "../api.ts";

export function block(story: Story, host: string, text: string, options: BlockOptions = {}) {
  const [name, ...args] = text.split(" ");
  const answers: unknown[] = [];
  const { node } = story.host(host);
  const cancel = node!.block(commandCall(name!, ...args), options, (reply) => answers.push(plain(reply)));
  story.pass(50);
  const answer = (within: number): unknown => {
    story.until(`the answer to ${text}`, () => answers.length > 0, within);
    return answers[0];
  };
  return { answers, answer, cancel };
}

/** The followers of the key `l`. */
export const followers = (story: Story): string[] =>
  story.cluster.hosts.map(({ name }) => name).filter((name) => name !== story.leaderOf("l").name);

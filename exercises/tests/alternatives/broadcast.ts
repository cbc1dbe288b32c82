/** Sends each value by itself and at once, and doubles its timeout without a limit. */
import type { Effect, NodeId, Setup, Step } from "../../runner/contract.ts";

type Message = { value: number; isAnswer: boolean };

/** A module's variable is the node's own. */
const known = new Map<number, { missing: Set<NodeId>; timeout: number }>();

export default function broadcast({ peers }: Setup): Step<Message> {
  function repeat(value: number): Effect<Message>[] {
    const open = known.get(value)!;
    if (open.missing.size === 0) return [];
    open.timeout *= 2;
    const sends = [...open.missing].map((to): Effect<Message> => ({
      type: "send",
      to,
      message: { value, isAnswer: false },
    }));
    return [...sends, { type: "set-timer", timer: String(value), min: open.timeout, max: open.timeout }];
  }

  function learn(value: number): Effect<Message>[] {
    if (known.has(value)) return [];
    known.set(value, { missing: new Set(peers), timeout: 20 });
    return [...repeat(value), { type: "deliver", value }];
  }

  return (_now, input) => {
    if (input.type === "start") return [];
    if (input.type === "timer") return repeat(Number(input.timer));
    if (input.type === "request") return learn(input.value);
    const { value, isAnswer } = input.message;
    const effects = learn(value);
    known.get(value)!.missing.delete(input.from);
    return isAnswer ? [] : [{ type: "send", to: input.from, message: { value, isAnswer: true } }, ...effects];
  };
}

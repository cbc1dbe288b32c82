/**
 * The grantor adds the margin, persists only its token, and waits a whole lease after each start. Every renewal has a new
 * token. Workers match grants to requests by a random id, and keep writes until they hold the lease.
 */
import type { Effect, NodeId, Setup, Step } from "../../runner/contract.ts";

type Message = { id: number; token: number; values: number[] };

const LEASE_MS = 3_000;

export default function lease({ self, stored: token = 0 }: Setup<number>): Step<Message, number> {
  let [holder, revoked, until] = [0, 0, 0];
  let asked = { id: 0, at: 0 };
  const kept: number[] = [];

  const send = (to: number, message: Partial<Message>): Effect<Message> => ({
    type: "send",
    to: to as NodeId,
    message: { id: 0, token, values: [], ...message },
  });

  if (self === 1)
    return (now, input) => {
      if (input.type === "start") until = now + 1.12 * LEASE_MS;
      if (input.type === "request") revoked = holder;
      if (input.type !== "message" || input.from === revoked || (input.from !== holder && now < until))
        return [];
      [holder, revoked, until] = [input.from, 0, now + 1.12 * LEASE_MS];
      return [{ type: "persist", state: ++token }, send(holder, { id: input.message.id })];
    };
  if (self === 2)
    return (_now, input) => {
      if (input.type !== "message" || input.message.token < token) return [];
      token = input.message.token;
      return [
        { type: "persist", state: token },
        ...input.message.values.map((value): Effect => ({ type: "deliver", value })),
      ];
    };
  return (now, input) => {
    const effects: Effect<Message>[] = [];
    if (input.type === "request") kept.push(input.value);
    else if (input.type !== "message") {
      asked = { id: Math.random(), at: now };
      effects.push(send(1, { id: asked.id }), { type: "set-timer", timer: "ask", min: 700, max: 900 });
    } else if (input.message.id === asked.id) {
      [token, until] = [input.message.token, asked.at + LEASE_MS];
      effects.push({ type: "hold", token, until });
    }
    if (now < until && kept.length > 0) effects.push(send(2, { values: kept.splice(0) }));
    return effects;
  };
}

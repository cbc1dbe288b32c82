/** Each of the three roles is a machine of its own. A grant repeats the time of its request, from the worker's clock. */
import type { Effect, NodeId, Setup, Step } from "../runner/contract.ts";

type Message =
  | { kind: "ask"; askedAt: number }
  | { kind: "grant"; askedAt: number; token: number }
  | { kind: "write"; value: number; token: number };
/** The store needs only the token. */
type Stored = { token: number; until: number; holder?: NodeId };
type Role = (state: Stored) => Step<Message, Stored>;

const GRANTOR = 1 as NodeId;
const STORE = 2 as NodeId;
const LEASE_MS = 500;
const MARGIN_MS = LEASE_MS / 10;
const AGAIN: Effect = { type: "set-timer", timer: "ask", min: 100, max: 150 };

const send = (to: NodeId, message: Message): Effect<Message> => ({ type: "send", to, message });

const grantor: Role = (state) => {
  let revoked: NodeId | undefined;
  return (now, input) => {
    if (input.type === "request") revoked = state.holder;
    if (input.type !== "message" || input.message.kind !== "ask" || input.from === revoked) return [];
    if (input.from !== state.holder) {
      if (now < state.until) return [];
      state.holder = input.from;
      state.token++;
      revoked = undefined;
    }
    state.until = now + LEASE_MS;
    const { askedAt } = input.message;
    return [{ type: "persist", state }, send(input.from, { kind: "grant", askedAt, token: state.token })];
  };
};

const store: Role = (state) => (_now, input) => {
  if (input.type !== "message" || input.message.kind !== "write") return [];
  const { token, value } = input.message;
  if (token < state.token) return [];
  state.token = token;
  return [
    { type: "persist", state },
    { type: "deliver", value },
  ];
};

const worker: Role = (state) => (now, input) => {
  if (input.type === "request")
    return now < state.until ? [send(STORE, { kind: "write", value: input.value, token: state.token })] : [];
  if (input.type !== "message" || input.message.kind !== "grant")
    return [send(GRANTOR, { kind: "ask", askedAt: now }), AGAIN];
  state.token = input.message.token;
  state.until = input.message.askedAt + LEASE_MS - MARGIN_MS;
  return [{ type: "hold", token: state.token, until: state.until }];
};

export default function lease({ self, stored }: Setup<Stored>): Step<Message, Stored> {
  const role = self === GRANTOR ? grantor : self === STORE ? store : worker;
  return role(stored ?? { token: 0, until: 0 });
}

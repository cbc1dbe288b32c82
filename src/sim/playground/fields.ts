/**
 * The allowed fields of setups and actions. Links encode them in the order of these tables, so only append.
 */
import { ACKS, ANSWERS, CONFLICTS, ORDERINGS, REPLICATIONS } from "../../core/replication/replications.ts";
import { type Action, type History, LIMITS, PlaygroundError, type Setup } from "./history.ts";

interface Field {
  readonly expected: string;
  readonly optional?: true;
  accepts(value: unknown): boolean;
}

export type Fields = Readonly<Record<string, Field>>;

const whole = (min: number, max: number): Field => ({
  expected: `a whole number from ${min} to ${max}`,
  accepts: (value) => typeof value === "number" && Number.isInteger(value) && value >= min && value <= max,
});

const oneOf = (choices: readonly unknown[]): Field => ({
  expected: `one of ${choices.join(", ")}`,
  accepts: (value) => choices.includes(value),
});

const text = (longest: number): Field => ({
  expected: `a text of 1 to ${longest} characters`,
  accepts: (value) => typeof value === "string" && value !== "" && value.length <= longest,
});

const optional = (field: Field): Field => ({ ...field, optional: true });

const name = text(32);
const flag = optional(oneOf([true, false]));
const id = whole(1, 2 ** 31);
const duration = whole(0, 3_600_000);
const someNodes = optional(whole(1, LIMITS.nodes));
const ack = optional(oneOf(ACKS));
const node = { node: name };
const link = { from: name, to: name, oneWay: flag };

export const SETUP_FIELDS: Readonly<Record<keyof Setup, Field>> = {
  protocol: oneOf(REPLICATIONS),
  nodes: whole(1, LIMITS.nodes),
  seed: whole(0, 2 ** 32 - 1),
  replicas: someNodes,
  shards: optional(whole(1, LIMITS.shards)),
  placement: optional(oneOf(["spread", "ring", "rendezvous"])),
  r: someNodes,
  w: someNodes,
  sloppy: flag,
  conflicts: optional(oneOf(CONFLICTS)),
  antiEntropy: optional(whole(100, 3_600_000)),
  fanout: someNodes,
  rumorRounds: optional(whole(1, 10)),
  ack,
  answer: optional(oneOf(ANSWERS)),
  order: optional(oneOf(ORDERINGS)),
  latency: optional(whole(1, 40)),
  jitter: optional(whole(0, 10)),
  electionSpread: optional(whole(0, 1000)),
  keys: optional(whole(0, LIMITS.keys)),
  channels: optional({
    expected: `at most ${LIMITS.channels} names`,
    accepts: (value) => Array.isArray(value) && value.length <= LIMITS.channels && value.every(name.accepts),
  }),
  leases: flag,
};

export const ACTION_FIELDS: {
  readonly [A in Action as A["type"]]: Readonly<Record<Exclude<keyof A, "type">, Field>>;
} = {
  request: {
    client: name,
    node: name,
    command: text(LIMITS.commandLength),
    requestId: flag,
    consistency: optional(oneOf(["linearizable", "sequential", "stale"])),
    quorum: someNodes,
    ack,
    timeout: optional(whole(1, LIMITS.duration)),
  },
  retry: { operation: id, node: optional(name) },
  crash: node,
  restart: node,
  pause: node,
  resume: node,
  wipe: node,
  isolate: node,
  remove: node,
  lead: node,
  add: {},
  skew: { ...node, by: whole(-3_600_000, 3_600_000) },
  cut: link,
  mend: link,
  slow: { ...link, delay: duration },
  degrade: {
    ...link,
    loss: {
      expected: "from 0 to 1",
      accepts: (value) => typeof value === "number" && value >= 0 && value <= 1,
    },
  },
  heal: {},
  drop: { message: id },
  deliver: { message: id },
  delay: { message: id, by: duration },
  intercept: {
    from: optional(name),
    to: optional(name),
    label: optional(name),
    count: optional(id),
    delay: optional(duration),
  },
  split: { count: whole(1, LIMITS.nodes - 1) },
};

function check(values: object, fields: Fields): void {
  for (const [key, field] of Object.entries(fields)) {
    const value: unknown = Reflect.get(values, key);
    if (value === undefined ? field.optional !== true : !field.accepts(value))
      throw new PlaygroundError(`"${key}" must be ${field.expected}.`);
  }
}

/** Checks the form. Whether an action is possible at its time shows when it runs. */
export function checkHistory({ setup, actions }: History): void {
  check(setup, SETUP_FIELDS);
  if (actions.length > LIMITS.actions)
    throw new PlaygroundError(`A history has at most ${LIMITS.actions} actions: go back, or start again.`);
  let last = 0;
  for (const { at, action } of actions) {
    check({ at }, { at: whole(last, LIMITS.duration) });
    check(action, ACTION_FIELDS[action.type]);
    last = at;
  }
}

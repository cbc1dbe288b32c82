/** A fault of the application's own code: for a while, one of its callbacks throws, hangs or returns nonsense. */
import { secretOf } from "../../checkers/features/visitors.ts";
import { below, pick, sleep } from "./journal.ts";

const CALLBACKS = [
  "token",
  "authenticate",
  "allow",
  "view",
  "show",
  "schema of presence",
  "schema of a method",
  "method",
  "migrate",
  "onError",
  "onStatus",
  "trace",
] as const;

export type Callback = (typeof CALLBACKS)[number];

const MAX_EPISODE_MS = 1_000;
const LATE_MS = 700;
/** After this long, Kvorum gives up on a callback. */
const CALLBACK_TIMEOUT_MS = 10_000;

/** No page may see the message of such an error. */
export const privateError = (): Error => new Error(secretOf("server", 0));

function fail(): never {
  throw privateError();
}

function cyclic(): object {
  const value: { self?: object } = {};
  return (value.self = value);
}

/** Neither an error that can be described, nor a value that any callback may return. */
const NONSENSE: readonly (() => unknown)[] = [
  () => fail,
  () => Symbol("nonsense"),
  cyclic,
  () => new Proxy({}, { get: fail, ownKeys: fail, getPrototypeOf: fail }),
  () => Object.defineProperty({}, "message", { enumerable: true, get: fail }),
];

const THROWN: readonly (() => unknown)[] = [privateError, () => null, () => Object.create(null), ...NONSENSE];

const WAYS: readonly (() => unknown)[] = [
  ...THROWN.map((thrown) => () => {
    throw thrown();
  }),
  ...THROWN.map((thrown) => () => sleep(LATE_MS).then(() => Promise.reject(thrown()))),
  ...NONSENSE,
  // oxlint-disable-next-line unicorn/no-thenable -- That is the nonsense.
  () => ({ then: fail }),
  ...NONSENSE.map(() => () => new Promise(() => undefined)),
];

export const drawWay = (): number => below(WAYS.length);

/** Depends on `way` alone, as a method of a replicated class has to. */
export const misbehave = (way: number): never => WAYS[way]!() as never;

export class Misbehaviour {
  #culprits: readonly Callback[] = [];

  /** Draws one episode after the other, and resolves when the last callback that hangs has been given up. */
  async run(isHealed: () => boolean): Promise<void> {
    // `onError` often joins in, since it runs only after another has failed.
    for (; !isHealed(); await sleep(below(MAX_EPISODE_MS)))
      this.#culprits = below(3) === 0 ? [pick(CALLBACKS), "onError"] : [pick(CALLBACKS)];
    this.#culprits = [];
    await sleep(CALLBACK_TIMEOUT_MS);
  }

  strikes(name: Callback): boolean {
    return this.#culprits.includes(name) && below(2) === 0;
  }

  wrap<Args extends unknown[], Result>(name: Callback, callback: (...args: Args) => Result): typeof callback {
    return (...args) => (this.strikes(name) ? misbehave(drawWay()) : callback(...args));
  }
}

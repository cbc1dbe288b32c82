/** What a method knows of its call: the caller, its object's name, the time and random numbers. */
import { avalanche } from "../../../core/encoding/hash64.ts";
import { KvorumError } from "../../../core/errors.ts";
import { refusal } from "../errors.ts";

/** Who makes a call: any storable value with an `id`. Add your own members by augmenting this interface. */
export interface Identity {
  readonly id: string;
}

export interface CallContext {
  /** The visitor for whom a gateway makes the call. Undefined in the calls of your own programs. */
  readonly caller?: Identity | undefined;
  /**
   * The `id` of the visitor whose call has led to this one, also through nested calls and messages. Undefined in
   * timers, and in what your own programs have begun.
   */
  readonly onBehalfOf?: string | undefined;
  /** The name of the object. */
  readonly name: string;
  /** The time of the call in milliseconds since 1970. It stands still while the method runs. */
  readonly now: number;
  /**
   * Returns the next number in [0, 1), the same whenever the call runs again. In a served class, visitors cannot foresee
   * it. In a replicated one, it follows from the time of the call. Not for keys or tokens.
   */
  readonly random: () => number;
}

/** Equal names and seeds give equal numbers. Logs are replayed with them: the generator must never change. */
export function callContext(
  name: string,
  now: number,
  seed: string | number,
  caller?: Identity,
  onBehalfOf: string | undefined = caller?.id,
): CallContext & { readonly seed: string | number } {
  let next: (() => number) | undefined;
  return { name, now, caller, onBehalfOf, seed, random: () => (next ??= generator(`${seed} ${name}`))() };
}

/** The context of a constructor or a migration, which each copy runs at a time of its own. */
export function timelessContext(name: string): CallContext {
  const refuse = (): never => {
    const problem = "A constructor or a migration has only context().name. Use now and random in a method.";
    throw refusal(new KvorumError("bad-request", problem));
  };
  return {
    name,
    get now(): number {
      return refuse();
    },
    random: refuse,
  };
}

/** Chris Doty-Humphrey's sfc32, two outputs for each number. */
function generator(seed: string): () => number {
  let [a, b, c, counter] = [1, 2, 3, 1];
  const step = (): number => {
    const sum = (a + b + counter++) | 0;
    a = b ^ (b >>> 9);
    b = (c + (c << 3)) | 0;
    c = (((c << 21) | (c >>> 11)) + sum) | 0;
    return sum >>> 0;
  };
  for (let at = 0; at < seed.length; at++) {
    a ^= avalanche(seed.charCodeAt(at));
    step();
  }
  for (let round = 0; round < 12; round++) step();
  return () => ((step() >>> 5) * 2 ** 26 + (step() >>> 6)) / 2 ** 53;
}

/** Lets a stream command fail at any depth by throwing; its changes are only a draft until it ends. */
import { binaryString } from "../../../core/bytes.ts";
import { Failure } from "../../../core/reply.ts";
import { NOT_AN_INTEGER, quoted } from "../../engine/failures.ts";
import { clampToSafe, parseInteger } from "../../engine/numbers.ts";

class Refusal extends Error {
  readonly failure: Failure;

  constructor(failure: Failure) {
    super(failure.message);
    this.failure = failure;
  }
}

export function refuse(why: Failure | string): never {
  throw new Refusal(typeof why === "string" ? new Failure(why) : why);
}

/** Throws anything else again. */
export function failureOf(error: unknown): Failure {
  if (error instanceof Refusal) return error.failure;
  throw error;
}

export function orFailure<T>(attempt: () => T): T | Failure {
  try {
    return attempt();
  } catch (error) {
    return failureOf(error);
  }
}

export const integer = (arg: Uint8Array, otherwise: Failure | string = NOT_AN_INTEGER): number =>
  clampToSafe(parseInteger(arg) ?? refuse(otherwise));

export const shown = (word: Uint8Array): string => `'${quoted(binaryString(word))}'`;

export const noKeyOrGroup = (key: Uint8Array, group: Uint8Array): string =>
  `NOGROUP No such key ${shown(key)} or consumer group ${shown(group)}`;

export const noGroup = (key: Uint8Array, group: Uint8Array): string =>
  `NOGROUP No such consumer group ${shown(group)} for key name ${shown(key)}`;

export const misused = (command: string, subcommand: Uint8Array): string =>
  `ERR unknown subcommand or wrong number of arguments for ${shown(subcommand)}. Try ${command} HELP.`;

/** The errors of stream commands, in the words of Redis. */
import { type Binary, binaryString } from "../../../core/bytes.ts";
import { Failure } from "../../../core/reply.ts";
import { clampToSafe, parseInteger } from "../../engine/arguments/numbers.ts";
import { NOT_AN_INTEGER, quoted } from "../../engine/failures.ts";
import { refuse } from "../../engine/refusal.ts";

export const integer = (arg: Binary, otherwise: Failure | string = NOT_AN_INTEGER): number =>
  clampToSafe(parseInteger(arg) ?? refuse(otherwise));

export const shown = (word: Uint8Array): string => `'${quoted(binaryString(word))}'`;

export const noKeyOrGroup = (key: Uint8Array, group: Uint8Array, where = ""): Failure =>
  new Failure(`NOGROUP No such key ${shown(key)} or consumer group ${shown(group)}${where}`);

export const noGroup = (key: Uint8Array, group: Uint8Array): Failure =>
  new Failure(`NOGROUP No such consumer group ${shown(group)} for key name ${shown(key)}`);

export const misused = (command: string, subcommand: Uint8Array): string =>
  `unknown subcommand or wrong number of arguments for ${shown(subcommand)}. Try ${command} HELP.`;

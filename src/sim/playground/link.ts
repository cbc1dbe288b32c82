/**
 * A history as text for a URL: base64url of
 *
 *     version | setup | count | (time since the last action | type | action)…
 *
 * A setup or an action is a bit for each field that it has, then their values. A value is JSON the first
 * time, and its number after that.
 */
import { binaryBytes, binaryString, ByteReader, ByteWriter, CodecError } from "../../core/bytes.ts";
import { ACTION_FIELDS, checkHistory, type Fields, SETUP_FIELDS } from "./fields.ts";
import { type Action, type History, PlaygroundError, type Setup, type TimedAction } from "./history.ts";
import { bytesOf, textOf } from "./text.ts";

const VERSION = 1;
/** More than any history within the limits needs. */
const MAX_LINK_CHARS = 1_000_000;
const TYPES = Object.keys(ACTION_FIELDS) as readonly Action["type"][];

export function encodeHistory({ setup, actions }: History): string {
  const writer = new ByteWriter();
  const numbers = new Map<string, number>();
  const write = (object: object, fields: Fields): void => {
    const values = Object.keys(fields).map((key): unknown => Reflect.get(object, key));
    writer.varint(
      values.reduce<number>((bits, value, i) => (value === undefined ? bits : bits | (1 << i)), 0),
    );
    for (const value of values) {
      if (value === undefined) continue;
      const json = JSON.stringify(value);
      writer.varint(numbers.get(json) ?? 0);
      if (numbers.has(json)) continue;
      writer.bytes(bytesOf(json));
      numbers.set(json, numbers.size + 1);
    }
  };
  writer.u8(VERSION);
  write(setup, SETUP_FIELDS);
  writer.varint(actions.length);
  for (const [i, { at, action }] of actions.entries()) {
    writer.varint(at - (actions[i - 1]?.at ?? 0));
    writer.u8(TYPES.indexOf(action.type));
    write(action, ACTION_FIELDS[action.type]);
  }
  return btoa(binaryString(writer.finish())).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

/** Throws `PlaygroundError`. */
export function decodeHistory(text: string): History {
  const damaged = new PlaygroundError("This link is damaged: was all of it copied?");
  if (text.length > MAX_LINK_CHARS || text.length % 4 === 1 || /[^\w-]/.test(text)) throw damaged;
  try {
    const history = readHistory(
      new ByteReader(binaryBytes(atob(text.replaceAll("-", "+").replaceAll("_", "/")))),
    );
    checkHistory(history);
    return history;
  } catch (error) {
    throw error instanceof CodecError || error instanceof SyntaxError ? damaged : error;
  }
}

function readHistory(reader: ByteReader): History {
  if (reader.u8() !== VERSION)
    throw new PlaygroundError("This link is damaged, or from another version of Kvorum.");
  const known: unknown[] = [];
  const readValue = (): unknown => {
    const number = reader.varint() || known.push(JSON.parse(textOf(reader.bytes())));
    if (number > known.length) throw new CodecError("an unknown value");
    return known[number - 1];
  };
  const read = (fields: Fields): object => {
    const keys = Object.keys(fields);
    const bits = reader.varint();
    if (bits >= 2 ** keys.length) throw new CodecError("an unknown field");
    return Object.fromEntries(keys.filter((_, i) => bits & (1 << i)).map((key) => [key, readValue()]));
  };
  const setup = read(SETUP_FIELDS) as Setup;
  const actions: TimedAction[] = [];
  for (let left = reader.varint(), at = 0; left > 0; left--) {
    at += reader.varint();
    const type = TYPES[reader.u8()];
    if (type === undefined) throw new CodecError("an unknown action");
    actions.push({ at, action: { type, ...read(ACTION_FIELDS[type]) } as Action });
  }
  reader.end();
  return { setup, actions };
}

/** The fields of an object's hash that hold its schedule, each a JSON value (../schedule/SPEC.md, "Fields"). */
import { bytesOfText, textOf } from "../../../api/objects/messages.ts";
import {
  CHANNEL_PREFIX,
  MESSAGE_PREFIX,
  REFUSAL_PREFIX,
  TIMER_PREFIX,
  WORK_PREFIX,
} from "../../../api/objects/served.ts";
import { WAITING_PREFIX } from "../../../api/objects/waiting.ts";
import type { Fields, StoredFields } from "./fields.ts";

const PREFIXES = {
  timer: TIMER_PREFIX,
  message: MESSAGE_PREFIX,
  refusal: REFUSAL_PREFIX,
  channel: CHANNEL_PREFIX,
  sender: "i",
  times: "n",
  work: WORK_PREFIX,
  waiting: WAITING_PREFIX,
} as const;
const LETTERS: readonly string[] = /* @__PURE__ */ Object.values(PREFIXES);

type Kind = keyof typeof PREFIXES;

export function hasRecords(stored: StoredFields): boolean {
  for (const field of stored.keys()) if (LETTERS.includes(field[0]!)) return true;
  return false;
}

export function recordsIn<T>(stored: StoredFields, kind: Kind): Map<string, T> {
  const records = new Map<string, T>();
  for (const [field, value] of stored)
    if (field[0] === PREFIXES[kind]) records.set(field.slice(1), JSON.parse(textOf(value)) as T);
  return records;
}

/** Collects the changes for the next commit. */
export class Records {
  readonly #changes: Fields = new Map();

  get isEmpty(): boolean {
    return this.#changes.size === 0;
  }

  put(kind: Kind, id: string | number, value: unknown): void {
    this.#changes.set(PREFIXES[kind] + id, bytesOfText(JSON.stringify(value)));
  }

  remove(kind: Kind, id: string | number): void {
    this.#changes.set(PREFIXES[kind] + id, null);
  }

  moveTo(fields: Fields): void {
    if (this.#changes.size === 0) return;
    for (const [field, value] of this.#changes) fields.set(field, value);
    this.#changes.clear();
  }
}

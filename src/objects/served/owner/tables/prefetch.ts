/**
 * Predicts the keys that waiting calls will read (../../tables/SPEC.md, TB12). If `vote("ada", 7)` reads the row
 * `7/ada`, then a waiting `vote("bob", 9)` will probably read `9/bob`. A wrong prediction changes no result.
 */
import { textOf } from "../../../../api/objects/messages.ts";
import { bodyOf } from "../../messaging/wire.ts";
import { isValidKey } from "../../tables/order.ts";
import { MAX_FIELDS_PER_READ, MAX_PREFETCHED_PER_CALL } from "../../tables/revisions.ts";
import type { CallTask, Task } from "../tasks.ts";

/** Larger arguments take longer to parse than a row takes to read. */
const MAX_ARGUMENT_BYTES = 64 * 1024;
/** So many arguments and members of arguments are looked at, the outermost first. */
const MAX_VALUES = 64;

interface Arguments {
  /** The strings and numbers by their paths, the longest first. */
  readonly values: ReadonlyMap<string, string>;
  /** The keys that were predicted from them. Their limit bounds what wrong predictions cost. */
  predictions: number;
}

/** A part of a key: fixed text, or the argument at a path. */
type Part = string | { readonly path: string };

const parsed = new WeakMap<CallTask, Arguments>();

function parse({ args, request }: CallTask): unknown {
  if (args === null || args.length > MAX_ARGUMENT_BYTES) return null;
  try {
    const body = request.kind === "message" ? bodyOf(args) : { args: textOf(args) };
    return "args" in body ? JSON.parse(body.args) : null;
  } catch {
    // Malformed arguments fail their own call when it runs, and must not fail the one that reads.
    return null;
  }
}

function argumentsOf(task: CallTask): Arguments {
  if (parsed.has(task)) return parsed.get(task)!;
  const found: [path: string, value: unknown][] = [["", parse(task)]];
  const values: [path: string, text: string][] = [];
  for (const [path, value] of found)
    if (typeof value === "object" && value !== null)
      for (const [name, member] of Object.entries(value).slice(0, MAX_VALUES - found.length))
        found.push([`${path}/${name}`, member]);
    else if (typeof value === "number" || (typeof value === "string" && value !== ""))
      values.push([path, String(value)]);
  values.sort(([, one], [, other]) => other.length - one.length);
  parsed.set(task, { values: new Map(values), predictions: 0 });
  return parsed.get(task)!;
}

function partsOf(key: string, from: Arguments): Part[] {
  for (const [path, text] of from.values) {
    const at = key.indexOf(text);
    if (at >= 0)
      return [...partsOf(key.slice(0, at), from), { path }, ...partsOf(key.slice(at + text.length), from)];
  }
  return [key];
}

/** The keys that the next calls of the running method would read in the place of `keys`. */
export function* predictKeys(
  running: Task | undefined,
  waiting: readonly Task[],
  keys: readonly string[],
): Generator<string> {
  if (running?.kind !== "call") return;
  const patterns = keys.map((key) => partsOf(key, argumentsOf(running))).filter(({ length }) => length > 1);
  for (const task of waiting.slice(0, MAX_FIELDS_PER_READ)) {
    if (task.kind !== "call" || task.request.method !== running.request.method) continue;
    for (const parts of patterns) {
      const own = argumentsOf(task);
      if (own.predictions++ >= MAX_PREFETCHED_PER_CALL) break;
      const key = parts.map((part) => (typeof part === "string" ? part : own.values.get(part.path))).join("");
      // An invalid key would fail the read, and with it the running call.
      if (isValidKey(key)) yield key;
    }
  }
}

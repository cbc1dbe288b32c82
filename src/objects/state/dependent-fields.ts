/**
 * Finds the stored fields in which a constructor has put text or bytes of its dependencies (SPEC.md, T8). It only compares:
 * a constructor may open files or connections, so it must never get a value that the program has not given it.
 */
import { KvorumError } from "../../core/errors.ts";
import type { Fields, Recipe } from "./construct.ts";
import { refusal } from "./errors.ts";
import { isObject } from "./originals/relinking.ts";
import { bytesIn } from "./values/binary.ts";
import { sourceOfClass } from "./values/inspect.ts";

/** Shorter text is no secret. */
const MIN_LENGTH = 4;
/** Shorter text may well be a part of other text by coincidence. */
const TELLING_LENGTH = 8;
/** Secrets are near the top of a dependency, whereas a price list is long, and a pool leads to much of the heap. */
const MAX_DEPTH = 6;
const MAX_MEMBERS = 1_000;
const MAX_BYTES = 16 * 1024;

type Leaf = readonly [name: string, value: string | Uint8Array];

/** The strings and bytes in `root`, each with the name of the property that holds it or its collection. Calls no getter. */
function* leavesOf(root: unknown, maxDepth: number, maxMembers: number): Generator<Leaf> {
  const seen = new Set<object>();
  const queue: [name: string, value: unknown, depth: number][] = [["", root, 0]];
  for (const [name, value, depth] of queue)
    if (typeof value === "string") yield [name, value];
    else if (value instanceof URL) yield [name, value.href];
    else if (ArrayBuffer.isView(value)) yield [name, bytesIn(value).subarray(0, MAX_BYTES)];
    else if (isObject(value) && depth < maxDepth && !seen.has(value)) {
      seen.add(value);
      const isCollection = Array.isArray(value) || value instanceof Map || value instanceof Set;
      let count = 0;
      for (const member of isCollection ? value : Object.keys(value)) {
        if (++count > maxMembers) break;
        if (!isCollection)
          queue.push([member, Object.getOwnPropertyDescriptor(value, member)?.value, depth + 1]);
        else for (const each of value instanceof Map ? member : [member]) queue.push([name, each, depth + 1]);
      }
    }
}

const latin1 = (bytes: Uint8Array): string => Array.from(bytes, (byte) => String.fromCharCode(byte)).join("");
const fromHex = (digits: string): string =>
  digits.replace(/../g, (pair) => String.fromCharCode(Number.parseInt(pair, 16)));
const fromBase64 = (run: string): string =>
  atob(
    run
      .replaceAll("-", "+")
      .replaceAll("_", "/")
      .slice(0, run.length % 4 === 1 ? -1 : undefined),
  );

/** What a stored value may stand for: itself, what it decodes to, and for bytes what they were decoded from. */
function readingsOf(value: string | Uint8Array): string[] {
  if (typeof value !== "string") {
    const hex = Array.from(value, (byte) => byte.toString(16).padStart(2, "0")).join("");
    const base64 = btoa(latin1(value));
    return [latin1(value), hex, hex.toUpperCase(), base64, base64.replaceAll("+", "-").replaceAll("/", "_")];
  }
  return [
    value,
    value.replace(/%([\da-f]{2})/gi, (_, pair: string) => fromHex(pair)),
    ...(value.match(/[\da-f]{8,}/gi) ?? []).map(fromHex),
    ...[/[a-z\d+/]{6,}/gi, /[\w-]{6,}/g].flatMap((runs) => value.match(runs) ?? []).map(fromBase64),
  ];
}

function textsOfDependencies(dependencies: readonly unknown[], code: string): Set<string> {
  const texts = new Set<string>();
  for (const [name, value] of leavesOf(dependencies, MAX_DEPTH + 1, MAX_MEMBERS)) {
    // A word such as "open" is in many dependencies and constants alike. It counts if the class names its property.
    if (typeof value !== "string") texts.add(latin1(value));
    else if (!/^[a-z]{0,15}$/i.test(value) || code.includes(name)) {
      const password = /^[\w+]+:\/\/[^:/@]*:([^/@]+)@/.exec(value)?.[1];
      texts.add(value).add(password ?? value);
    }
  }
  return texts;
}

function contains(stored: string, text: string): boolean {
  if (text.length >= TELLING_LENGTH) return stored.includes(text);
  const parts = stored.split(text);
  return parts.some((after, at) => at > 0 && !/[\w-]/.test(parts[at - 1]!.slice(-1) + after.slice(0, 1)));
}

function dependentFields({ Class, dependencies }: Recipe, fields: Fields, object: string): string[] {
  const code = sourceOfClass(Class);
  const isLiteral = (value: unknown): boolean =>
    typeof value === "string" && ['"', "'", "`"].some((quote) => code.includes(quote + value + quote));
  let texts: string[] | undefined;
  return [...fields.keys()].filter((field) => {
    const stored = [...leavesOf(fields.get(field), Infinity, Infinity)]
      .flatMap(([, value]) => (isLiteral(value) ? [] : readingsOf(value)))
      .join("\n");
    if (stored.length < MIN_LENGTH) return false;
    texts ??= [...textsOfDependencies(dependencies, code)].filter(
      // A buffer that is still blank tells nothing, and the object's name may also be in a list of tenants.
      (text) => text.length >= MIN_LENGTH && text !== "\0".repeat(text.length) && !object.includes(text),
    );
    return texts.some((text) => contains(stored, text));
  });
}

/** Throws `bad-request`, unless the class lists all such fields under `stored`. Its message shows no value. */
export function refuseDependentFields(
  recipe: Recipe,
  initial: Fields,
  stored: readonly string[],
  object: string,
): void {
  const fields = dependentFields(recipe, initial, object).filter((field) => !stored.includes(field));
  if (fields.length === 0) return;
  const list = JSON.stringify(fields);
  const problem =
    `The constructor of ${recipe.Class.name || "the class"} fills this.${fields.join(", this.")} with a value that its dependencies hold, ` +
    `which would then be stored with each object. For a secret or a setting, give served() the option transient: ${list}. ` +
    `For a starting value that each object is to keep, give it stored: ${list}.`;
  throw refusal(new KvorumError("bad-request", problem));
}

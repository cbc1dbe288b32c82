/** Reads the signature of a method from its source and its schema. What is not certain is left open. */
import { codeOf, type Method } from "../../state/values/inspect.ts";
import type { Signature } from "./signature.ts";

const NAME = /^[A-Za-z_$][\w$]*/;
const MAX_FIELD_DEPTH = 4;
/** A signature travels with each call, and a recursive schema has very many paths. */
const MAX_FIELDS = 200;

export function signatureOf(version: number, method: Method, schema: object | undefined): Signature {
  const code = codeOf(Function.prototype.toString.call(method)).replaceAll("${", " ");
  const start = code.indexOf("(");
  const list =
    code.slice(0, start).includes("=>") || code.includes("[native code]") ? null : listAt(code, start);
  const fields = knownFieldsOf(schema);
  const hasShape = fields.size > 0;
  const body = code.slice(list?.end);
  const parameters = list?.items ?? [];
  const hasRest = parameters.at(-1)?.startsWith("...") === true;
  const count = Math.max(method.length, parameters.length - Number(hasRest));
  // Compilers write this for default values and for `async`.
  const isOpaque = list === null || /\barguments\b/.test(code);
  const closed = Array.from({ length: count + Number(hasRest) }, (_, at) => at).filter((at) => {
    const isClosed = at < parameters.length && readParameter(parameters[at]!, body, fields);
    return hasShape || (isClosed && !isOpaque);
  });
  return [version, count, hasRest ? "taken" : isOpaque ? "unknown" : "", closed, [...fields].sort()];
}

/** The items between the bracket at `start` and its partner. Null if there is none. */
function listAt(code: string, start: number): { readonly items: string[]; readonly end: number } | null {
  const items: string[] = [];
  for (let at = start, from = start + 1, depth = 0; at >= 0 && at < code.length; at++) {
    const char = code[at]!;
    if ("([{".includes(char)) depth++;
    else if (")]}".includes(char)) depth--;
    if (depth > 1 || (depth === 1 && char !== ",")) continue;
    items.push(code.slice(from, at).trim());
    from = at + 1;
    if (depth === 0) return { items: items.filter((item) => item !== ""), end: from };
  }
  return null;
}

/** Adds the fields that the method reads of a parameter. Returns whether it does nothing else with it. */
function readParameter(parameter: string, body: string, fields: Set<string>): boolean {
  if (parameter.startsWith("{")) return readPattern(parameter, fields);
  const name = NAME.exec(parameter)?.[0].replaceAll("$", "\\$");
  if (name === undefined) return false;
  // A minifier gives inner variables the same names.
  if (
    new RegExp(
      `(?:[(,]\\s*|\\b(?:const|let|var)\\s+)${name}(?:\\s*(?:,[\\w$\\s,]*)?\\)?\\s*=>|\\s*=(?!=)|\\s+of\\b)`,
    ).test(body)
  )
    return false;
  const uses = body.matchAll(
    new RegExp(
      `(?:(\\{[^{};]*\\})\\s*=\\s*)?(?<![\\w$]|(?<!\\.\\.)\\.)${name}(?![\\w$])(?:\\??\\.([\\w$]+)(\\s*\\()?)?`,
      "g",
    ),
  );
  const verdicts = Array.from(uses, ([, pattern, field, call]) => {
    if (field === undefined) return pattern !== undefined && readPattern(pattern, fields);
    // `items.map(…)` and `items.length` say nothing about fields.
    if (call !== undefined || field === "length") return false;
    fields.add(field);
    return true;
  });
  return verdicts.length > 0 && !verdicts.includes(false);
}

function readPattern(pattern: string, fields: Set<string>): boolean {
  const names = listAt(pattern, 0)?.items.map((item) => NAME.exec(item)?.[0]) ?? [undefined];
  for (const name of names) if (name !== undefined) fields.add(name);
  return !names.includes(undefined);
}

/** None if the schema cannot tell them all. */
function knownFieldsOf(schema: object | undefined): Set<string> {
  const fields = new Set<string>();
  try {
    for (const field of fieldsOfSchema(schema)) if (fields.add(field).size > MAX_FIELDS) return new Set();
    return fields;
  } catch {
    // A getter in a shape may refer to a schema that is defined later.
    return new Set();
  }
}

/**
 * Standard Schema does not describe fields. zod keeps those of an object in `shape`, and valibot in `entries`,
 * somewhere below the schemas that wrap it.
 */
function* fieldsOfSchema(part: unknown, prefix = "", seen = new Set<unknown>()): Generator<string> {
  if (typeof part !== "object" || part === null || seen.has(part)) return;
  seen.add(part);
  for (const [key, value] of Object.entries(part) as [string, unknown][]) {
    if (key !== "shape" && key !== "entries") yield* fieldsOfSchema(value, prefix, seen);
    else if (prefix.split(".").length <= MAX_FIELD_DEPTH)
      for (const [name, member] of Object.entries(Object(typeof value === "function" ? value() : value))) {
        yield prefix + name;
        yield* fieldsOfSchema(member, `${prefix}${name}.`);
      }
  }
}

/** Which inputs of a call a method takes (SPEC.md). */
import { isPlain } from "../../../client/schema/canonical-json.ts";
import { decodeValue } from "../encoding.ts";
import type { Release } from "./release.ts";

/** Sent and stored as JSON. */
export type Signature = readonly [
  /** The version of the class, or 0 for a caller without it. */
  version: number,
  /** The number of parameters, without a rest parameter. */
  count: number,
  /** What becomes of further arguments. `written`: `count` is that of a call, whatever its method takes. */
  rest: "" | "taken" | "unknown" | "written",
  /** The positions of the arguments in which it ignores all but `fields`. */
  closed: readonly number[],
  /** The paths of the fields that it is known to take, such as `to.name`. */
  fields: readonly string[],
  /** The id of the caller's release. Stored work of 0.5.0 lacks it. */
  release?: string,
  /** The build of a named release. */
  build?: string,
];

export interface KnownSignature {
  readonly signature: Signature;
  /** As JSON, with the release. */
  readonly text: string;
}

/** The position of an argument, or the path of a field. */
export type Input = number | string;

export function takes(signature: Signature | null, input: Input): boolean {
  if (signature === null) return false;
  const [, count, rest, , fields] = signature;
  return typeof input === "string" ? fields.includes(input) : input < count || rest === "taken";
}

/**
 * The signature that travels with a call. `known` is that of the caller's class, if it has one. Code without the
 * class passes the number of arguments of a direct call as `written`.
 */
export function signatureOfCall(known: KnownSignature | undefined, written: number): string | undefined {
  if (written === 0 || (known !== undefined && takes(known.signature, written - 1))) return known?.text;
  const [version = 0, , , closed = [], fields = [], id = "", ...build] = parseSignature(known?.text) ?? [];
  return JSON.stringify([version, written, "written", closed, fields, id, ...build] satisfies Signature);
}

/** For a request that runs no method. */
export const signatureOfVersion = (version: number): string =>
  JSON.stringify([version, 0, "", [], []] satisfies Signature);

/** The release of the program that has made a request with this signature. */
export function releaseIn(text: string | undefined): Release {
  const [version, , , , , id, build] = parseSignature(text) ?? [];
  return {
    version: typeof version === "number" ? version : 0,
    id: typeof id === "string" ? id : "",
    build: typeof build === "string" ? build : undefined,
  };
}

/** The same signature, for a request that asks for the release `id`, and perhaps for one of its builds. */
export const withRelease = (text: string, id: string, ...build: [string?]): string =>
  JSON.stringify([...parseSignature(text)!.slice(0, 5), id, ...build]);

/** `current`, for stored work that has had the signature `stored`. Its arguments keep an earlier version (DP11). */
export function adopted(stored: string | undefined, current: string | undefined): string | undefined {
  const [{ version }, parsed] = [releaseIn(stored), parseSignature(current)];
  return parsed === null || version === 0 || version >= parsed[0]
    ? current
    : JSON.stringify([version, ...parsed.slice(1)]);
}

/** Null unless the text is a signature. Any caller can send one. */
export function parseSignature(text: string | undefined): Signature | null {
  if (text === undefined) return null;
  try {
    const signature = JSON.parse(text) as Signature;
    return [signature, signature[3], signature[4]].every(Array.isArray) ? signature : null;
  } catch {
    return null;
  }
}

const NONE: readonly Input[] = [];

/** The inputs in these encoded arguments that the method is sure to ignore. */
export function ignoredBy([, count, rest, closed, fields]: Signature, args: string): readonly Input[] {
  const mayHaveMore = rest === "" && args !== "[]" && hasCommas(args, count);
  if (!mayHaveMore && (closed.length === 0 || !args.includes("{"))) return NONE;
  const ignored = new Set<Input>();
  const visit = (value: unknown, prefix: string): void => {
    if (Array.isArray(value)) for (const each of value) visit(each, prefix);
    else if (typeof value === "object" && value !== null && isPlain(value))
      for (const [name, member] of Object.entries(value)) {
        const path = prefix + name;
        if (member === undefined) continue;
        if (!fields.includes(path)) ignored.add(path);
        else if (typeof member === "object" && fields.some((field) => field.startsWith(`${path}.`)))
          visit(member, `${path}.`);
      }
  };
  decoded(args).forEach((value, at) => {
    if (at >= count && rest === "" && value !== undefined) ignored.add(at);
    else if (closed.includes(Math.min(at, count))) visit(value, "");
  });
  return [...ignored];
}

function hasCommas(text: string, count: number): boolean {
  for (let found = 0, at = 0; found < count; found++)
    if ((at = text.indexOf(",", at) + 1) === 0) return false;
  return true;
}

export function decoded(args: string): readonly unknown[] {
  try {
    const values = decodeValue(args);
    return Array.isArray(values) ? values : [];
  } catch {
    // The run of the call reports it.
    return [];
  }
}

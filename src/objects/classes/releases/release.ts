/** Which release of its class a program has (SPEC.md). */
import { fnv1a } from "../../../core/encoding/fnv.ts";
import { KvorumError } from "../../../core/errors.ts";
import { refusal } from "../../state/errors.ts";

export const MAX_RELEASE_LENGTH = 256;

export interface Release {
  /** The version of the class, or 0 for a caller without it. */
  readonly version: number;
  /** `@` and the option `release`, or else `#` and a digest. Empty if a request names none. It has no space. */
  readonly id: string;
  /** The digest of a named release's class, which tells its builds apart. Programs up to 0.6.0 have none. */
  readonly build?: string | undefined;
}

export const idOfName = (name: string): string => `@${name.replaceAll(" ", "%20")}`;

/** Only a name proves that two programs differ: one source has another digest from each compiler. */
export const isNamed = ({ id }: Release): boolean => id.startsWith("@");

export function idOfCode(Class: object, schemas: object): string {
  const texts = [textOfSchemas(schemas)];
  for (let each = Class; typeof each === "function"; each = Object.getPrototypeOf(each) as object)
    texts.push(Function.prototype.toString.call(each));
  return `#${fnv1a(texts.join("\n")).toString(36)}`;
}

export const digestOfSchema = (schema: unknown): string => fnv1a(textOfSchemas({ schema })).toString(36);

/** Whether these are known to be two builds of one named release. */
export const isOtherBuild = (one: Release, other: Release): boolean =>
  one.id === other.id && one.build !== other.build && one.build !== undefined && other.build !== undefined;

function textOfSchemas(schemas: object): string {
  const seen = new Set<object>();
  try {
    return JSON.stringify(schemas, function (this: Record<string, unknown>, key, value: unknown) {
      // A getter may make a new default value each time.
      if (Reflect.get(this, key) !== this[key]) return undefined;
      // Unlike other libraries, zod hides its definitions from JSON: version 4 in `_zod`, and 3 behind a function.
      value = (value as { _zod?: { def: unknown } } | null)?._zod?.def ?? value;
      if (key === "shape" && typeof value === "function") value = value();
      if (typeof value !== "object" || value === null || value instanceof RegExp) return String(value);
      return seen.size < seen.add(value).size ? value : undefined;
    });
  } catch {
    // A getter may refer to a schema that is defined later.
    return "";
  }
}

/** `reason` completes a sentence about the code that runs. */
export const incompatible = (method: string, reason: string): KvorumError =>
  refusal(new KvorumError("incompatible", `The running code of ${method}() ${reason}`));

/** A higher version counts as later whatever its release, so it is then the version that has to be deployed. */
export const tooEarly = (method: string, own: Release, asked: Release): KvorumError =>
  incompatible(
    method,
    asked.version > own.version
      ? `has version ${own.version}, but its caller needs version ${asked.version} or higher.`
      : `is older than its caller's release ${asked.id.slice(1)}.`,
  );

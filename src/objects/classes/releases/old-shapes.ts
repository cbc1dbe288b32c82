/** Keeps work of an earlier version from storing objects in the shape that a step has since changed (SPEC.md, DP11). */
import type { KvorumError } from "../../../core/errors.ts";
import { mayReshape } from "../../state/steps.ts";
import type { Definition } from "../definition.ts";
import type { TableDeclaration } from "../table.ts";
import { incompatible } from "./release.ts";
import { decoded, ignoredBy, releaseIn } from "./signature.ts";

interface Work {
  readonly method: string;
  readonly args: string;
  readonly signature?: string | undefined;
}

/** Dates and bytes have no shape that a step could change. */
function hasObject(value: unknown): boolean {
  if (typeof value !== "object" || value === null || value instanceof Date || ArrayBuffer.isView(value))
    return false;
  const isCollection = Array.isArray(value) || value instanceof Map || value instanceof Set;
  return !isCollection || [...(value as unknown[])].some(hasObject);
}

/** Why the work must not run, or null. `reshaped` is that of the build's layout. */
export function oldShapesIn(
  definition: Definition,
  { method, args, signature }: Work,
  reshaped: number,
  tables: ReadonlyMap<string, TableDeclaration> = new Map(),
): KvorumError | null {
  const [{ version }, own] = [releaseIn(signature), definition.signatures.get(method)?.signature];
  if (own === undefined || version === 0 || version >= definition.version) return null;
  if (definition.hasSchema(method) || definition.isReadOnly(method)) return null;
  const table = [...tables].find(([, { migrations }]) => mayReshape(migrations, version, definition.version));
  if (table === undefined && version >= reshaped) return null;
  // An object that the method only takes apart, knowing all its fields, is like so many arguments.
  const [, , , closed] = own;
  const takenApart = ignoredBy(own, args).length === 0 ? closed : [];
  const mayBeStored = (arg: unknown, at: number): boolean =>
    hasObject(arg) &&
    (!takenApart.includes(at) ||
      arg instanceof Map ||
      arg instanceof Set ||
      Object.values(arg!).some(hasObject));
  if (!decoded(args).some(mayBeStored)) return null;
  return incompatible(
    method,
    `gets an object of version ${version}, and a step has since reshaped ${table ? `the rows of ${table[0]}` : "objects in its fields"}. ` +
      `Give ${method} a schema in the option schemas, which converts the old shape, or accepts it if it is still right.`,
  );
}

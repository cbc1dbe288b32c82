/** Notices, in development, a field that was renamed without a `version`. Its value would be lost without a word. */
import { isDevelopment } from "../../state/determinism/guard.ts";
import type { Definition } from "../definition.ts";

const warned = new WeakSet<object>();

/** `removed`: the stored fields that the class lacks. `added`: the fields of the class that are not stored. */
export function warnOfRename(
  { Class, name, version, transient }: Pick<Definition, "Class" | "name" | "version" | "transient">,
  object: string,
  removed: readonly string[],
  added: readonly string[],
): void {
  const lost = removed.filter((field) => !transient.includes(field));
  if (lost.length === 0 || added.length === 0 || !isDevelopment() || warned.has(Class)) return;
  warned.add(Class);
  console.warn(
    `kvorum: the stored object ${JSON.stringify(object)} has ${lost.join(", ")}, which ${name} lacks, ` +
      `and gets the initial value of ${added.join(", ")}. ` +
      `If you have renamed a field, set version: ${version + 1}, and carry its value over in migrate.`,
  );
}

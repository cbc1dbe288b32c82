/** Notices a field that was renamed without a migration. It would begin again at its initial value, without a word. */
import { KvorumError } from "../../../core/errors.ts";
import type { Initial } from "../../state/construct.ts";
import { isDevelopment } from "../../state/determinism/guard.ts";
import type { Graph } from "../../state/graph.ts";
import type { Definition } from "../definition.ts";

const warned = new WeakSet<object>();
const reported = new WeakMap<object, Set<string>>();

/**
 * For an unchanged `version`, in development only, since a rollback looks the same.
 * `removed`: the stored fields that the class lacks. `added`: the fields of the class that are not stored.
 */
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
      `If you have renamed a field, set version: ${version + 1}, and carry its value over in migrations.`,
  );
}

/** For a raised `version` that has run no migration. Names only the first object of each version and set of fields. */
export function reportLeftFields(
  definition: Pick<Definition, "name" | "version" | "report">,
  subject: string,
  from: number,
  old: Graph,
  { fields, unset, transient }: Initial,
): void {
  const declared = new Set([...fields.keys(), ...unset, ...transient.keys()]);
  // Some compilers make no field for `winner?: string`. Unless this one is seen to, the class may have any optional field.
  const stored = old.root.slots().filter((_, at) => at % 2 === 0) as string[];
  const left = stored
    .filter((field) => !declared.has(field) && (unset.length > 0 || old.fields.includes(field)))
    .join(", ");
  const [said, key] = [reported.get(definition) ?? new Set<string>(), `${from} ${left}`];
  if (left === "" || said.has(key)) return;
  reported.set(definition, said.add(key));
  const { name, version, report } = definition;
  const problem =
    `${subject} goes from version ${from} to ${version} with nothing to migrate ${left}, which ${name} lacks. ` +
    "The data stays stored under the old name, here and in other such objects. " +
    `To carry it over or delete it, set version: ${version + 1}, and add a step to migrations.`;
  if (report === undefined) console.warn(`kvorum: ${problem}`);
  else report(new KvorumError("invalid-value", problem));
}

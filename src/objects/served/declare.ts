/** Declares a keyspace of served objects. */
import { checkDeclared } from "../../client/schema/declared-options.ts";
import type { OrderedOptions } from "../../client/schema/keyspace-options.ts";
import { type Opened, openedBy } from "../../client/schema/keyspaces.ts";
import { KvorumError } from "../../core/errors.ts";
import { promisesOf } from "../../core/replication/replications.ts";
import { CLASS_OPTIONS, type ClassOptions, Definition, withoutClassOptions } from "../classes/definition.ts";
import type { AnyDependencies, Listed, MethodName, NamingSchemas, ObjectClass } from "../classes/types.ts";
import { ServedKeyspace } from "./keyspace.ts";
import { HOOKS } from "./options.ts";

export type ServedOf<
  T,
  Dependencies extends unknown[] = AnyDependencies,
  Checked extends string = string,
> = Opened<ServedKeyspace<T, Dependencies, Checked>>;

export type ServedOptions<T> = Omit<ClassOptions<T>, "guard"> & OrderedOptions;

/** Declares a keyspace of served objects, whose callers may call only the listed `methods`. */
export function served<
  T extends object,
  Dependencies extends unknown[],
  Names extends MethodName<T>,
  Checked extends MethodName<T> = never,
>(
  Class: new (...dependencies: Dependencies) => T,
  options: ServedOptions<NoInfer<T>> & NamingSchemas<Checked> & { readonly methods: readonly Names[] },
): ServedOf<Listed<T, Names>, Dependencies, Checked>;
/**
 * Declares a keyspace of objects of this class. Each object lives on one of the servers that `serve` the
 * class, and runs its calls there, one at a time.
 */
export function served<
  T extends object,
  Dependencies extends unknown[] = AnyDependencies,
  Checked extends MethodName<T> = never,
>(
  Class: new (...dependencies: Dependencies) => T,
  options?: ServedOptions<NoInfer<T>> & NamingSchemas<Checked>,
): ServedOf<T, Dependencies, Checked>;
/**
 * Declares such a keyspace in a program that only calls. It needs the type of the class, but not its code.
 */
export function served<T extends object>(options?: OrderedOptions): ServedOf<T>;
export function served<T extends object>(
  first?: ObjectClass<T> | OrderedOptions,
  second?: ServedOptions<T>,
): ServedOf<T> {
  const isInstance =
    typeof first === "object" && Object.getPrototypeOf(Object.getPrototypeOf(first ?? {}) ?? {}) !== null;
  const hasClass = typeof first === "function" || isInstance || second !== undefined;
  const given = ((hasClass ? second : first) ?? {}) as ServedOptions<T>;
  checkDeclared(given, hasClass ? CLASS_OPTIONS : {});
  const { replication = "raft" } = given;
  if (promisesOf(replication)?.ordered === false)
    throw new KvorumError(
      "contradiction",
      `Served objects need a keyspace with a log, and ${replication} has none.`,
    );
  const definition = hasClass
    ? new Definition(first as ObjectClass, given as ClassOptions<object>, { replicated: false, hooks: HOOKS })
    : null;
  const options = withoutClassOptions(given) as OrderedOptions;
  return openedBy(options, (caller, names) => new ServedKeyspace<T>(caller, names, definition));
}

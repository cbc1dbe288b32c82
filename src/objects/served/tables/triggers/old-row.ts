/** Keeps a trigger from mistaking a row of an earlier version for one of its own (TG6). */
import { versionOfRow } from "../../../../api/objects/tables.ts";
import type { TableDeclaration } from "../../../classes/table.ts";
import { isObject } from "../../../state/originals/relinking.ts";
import { dataGetters } from "../../../state/patches/adoption.ts";
import { MissingStepError } from "../../../state/steps.ts";
import type { Backend } from "../../base/backend.ts";
import { decodeRow } from "../catalog.ts";
import { badRequest } from "../order.ts";

const typeOf = (value: unknown): unknown => (isObject(value) ? Object.getPrototypeOf(value) : typeof value);
const isCollection = (value: unknown): value is Iterable<unknown> =>
  isObject(value) && Symbol.iterator in value;

/** Whether `old` has all fields of `migrated`, with their types. Collections may differ in length. */
function hasShape(old: unknown, migrated: unknown): boolean {
  if (typeOf(old) !== typeOf(migrated)) return false;
  if (isCollection(old) && isCollection(migrated)) {
    const elements = [...migrated];
    return [...old].slice(0, elements.length).every((each, at) => hasShape(each, elements[at]));
  }
  return !isObject(old) || reshapedFields(old, migrated as object).length === 0;
}

const reshapedFields = (old: object, migrated: object): string[] =>
  Object.keys(migrated).filter((field) => !hasShape(Reflect.get(old, field), Reflect.get(migrated, field)));

/** The row as the trigger has last got it. Unless that takes `from`, reading a field that a step reshapes throws. */
export function oldRow(
  backend: Backend,
  method: string,
  migrations: TableDeclaration["migrations"],
  text: string,
): unknown {
  const [{ definition }, from] = [backend, versionOfRow(text)];
  const old = decodeRow(backend, { migrations: undefined }, text);
  if (migrations === undefined || from >= definition.version) return old;
  // Unlike a function's `length`, its signature counts the parameters that have defaults.
  const [, parameters] = definition.signatures.get(method)!.signature;
  if (parameters > 3) return old;
  let migrated: unknown;
  try {
    migrated = decodeRow(backend, { migrations }, text);
  } catch (error) {
    if (error instanceof MissingStepError) throw error;
    // A row that a step rejects can still be replaced or deleted.
    return old;
  }
  const refuse = (what: string): never => {
    throw badRequest(
      `${what} had another shape in version ${from}. Declare ${method}(key, row, old, from), and handle it. ` +
        "A wrapper hides that parameter, and so may a compiler if it has a default.",
    );
  };
  if (!isObject(old) || isCollection(old) || typeOf(old) !== typeOf(migrated))
    return hasShape(old, migrated) || definition.functionOf(method).length < 3 ? old : refuse("old");
  for (const field of reshapedFields(old, migrated as object)) {
    const get = (): never => refuse(`old.${field}`);
    dataGetters.add(get);
    Object.defineProperty(old, field, { get, enumerable: true });
  }
  return old;
}

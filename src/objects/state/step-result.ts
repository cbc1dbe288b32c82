/** Refuses the results by which a step of `migrations` would destroy data without an error. */
import { isPlain } from "../../client/schema/canonical-json.ts";
import { isThenable } from "../../client/user-code.ts";
import { KvorumError } from "../../core/errors.ts";
import { refusal } from "./errors.ts";
import { isTable } from "./values/table-field.ts";

const isObject = (value: unknown): value is object => typeof value === "object" && value !== null;
const kindOf = (value: unknown): string => Object.prototype.toString.call(value);

/** The objects in a value, and for each NaN the nearest field that holds it. */
function contentsOf(root: unknown): { objects: ReadonlyMap<unknown, string>; nans: string[] } {
  const objects = new Map<object, string>();
  const nans: string[] = [];
  const visit = (value: unknown, field: string): void => {
    if (Number.isNaN(value)) nans.push(field);
    else if (isObject(value)) objects.set(value, field);
  };
  visit(root, "the row");
  for (const [object, field] of objects) {
    if (Array.isArray(object) || object instanceof Map || object instanceof Set)
      for (const value of object.values()) visit(value, field);
    else if (!isTable(object) && !ArrayBuffer.isView(object))
      for (const key of Object.keys(object)) visit(Reflect.get(object, key), key);
  }
  return { objects, nans };
}

const membersOf = (object: object): unknown[] =>
  object instanceof Map || object instanceof Set
    ? [...object.entries()].flat()
    : Object.entries(object).flat();

const hasMembers = (object: object, members: readonly unknown[]): boolean => {
  const now = membersOf(object);
  return now.length === members.length && now.every((each, at) => Object.is(each, members[at]));
};

/** The fields of an instance that its `toJSON` keeps from pages. */
function hiddenFieldsOf(instance: { toJSON(): unknown }): string[] {
  const fields = Object.keys(instance);
  try {
    const shown = Object(instance.toJSON()) as object;
    return fields.filter((field) => !(field in shown));
  } catch {
    // It is written for the new shape, and may hide any.
    return fields;
  }
}

const hasToJson = (value: unknown): value is { toJSON(): unknown } =>
  kindOf(value) === "[object Object]" && !isPlain(value as object) && "toJSON" in (value as object);

/** Finds a new plain object with most fields of an instance that is gone, and one that its `toJSON` hides. */
function leakIn(gone: readonly unknown[], made: readonly object[]): string | undefined {
  const samples = new Map(
    gone.filter(hasToJson).map((each) => [Object.getPrototypeOf(each) as object, each]),
  );
  for (const instance of samples.values()) {
    const [fields, hidden] = [Object.keys(instance), hiddenFieldsOf(instance)];
    for (const object of made) {
      const copied = fields.filter((field) => Object.hasOwn(object, field));
      const leaked = copied.find((field) => hidden.includes(field));
      if (leaked !== undefined && 2 * copied.length > fields.length)
        return `turned an instance of ${instance.constructor.name} into plain data, in which pages would see ${leaked}`;
    }
  }
  return undefined;
}

/**
 * Returns the data after the step, or the step's promise, which the caller refuses. Calls `onReshaped` if the step has
 * changed or replaced an object inside the data.
 */
export function checkedResult(
  name: string,
  step: (old: unknown) => unknown,
  old: unknown,
  onReshaped?: () => void,
): unknown {
  // The remedy is part of the message, since a hint does not reach the caller of a served object.
  const refuse = (problem: string, remedy: string): KvorumError =>
    refusal(new KvorumError("bad-request", `${name} ${problem}, so the data stays as stored. ${remedy}`));
  const before = contentsOf(old);
  const inner = (onReshaped ? [...before.objects.keys()] : [])
    .filter((each): each is object => each !== old && !isTable(each) && !ArrayBuffer.isView(each))
    .map((each) => [each, membersOf(each)] as const);
  const returned = step(old);
  if (isThenable(returned)) return returned;
  const result = returned === undefined ? old : returned;
  // An expression that changes `old`, such as an assignment or pop(), yields a part of it or another kind of value.
  if (isObject(old) && result !== old) {
    const isOtherKind = kindOf(result) !== "[object Object]" && kindOf(result) !== kindOf(old);
    if (isOtherKind || before.objects.has(result) || contentsOf(old).objects.has(result))
      throw refuse(
        "returned a single value instead of an object with all fields",
        "To change the argument, use braces: (old) => { old.tags = []; }. To keep only a part, copy it: ({ ...old.part }).",
      );
  }
  const { objects, nans } = contentsOf(result);
  // The result itself counts only if it replaces an instance, as in a row. Otherwise it may be the object's own fields.
  const made = [...objects.keys()].filter(
    (each): each is object =>
      !before.objects.has(each) && isPlain(each as object) && (each !== result || hasToJson(old)),
  );
  const leak = leakIn(
    [...before.objects.keys()].filter((each) => !objects.has(each)),
    made,
  );
  if (leak !== undefined) throw refuse(leak, "Change the instance in place, or copy it with plainCopy.");
  // An object that is gone without a successor has only left with its field.
  const makesObjects = (): boolean =>
    [...objects.keys()].some((each) => each !== result && !before.objects.has(each));
  const gone = inner.filter(([object]) => !objects.has(object));
  const isChanged = inner.some(([object, members]) => objects.has(object) && !hasMembers(object, members));
  if (isChanged || (gone.length > 0 && makesObjects())) onReshaped!();
  if (nans.length > before.nans.length) {
    const known = new Set(before.nans);
    throw refuse(
      `produced NaN in ${nans.find((field) => !known.has(field)) ?? nans[0]}`,
      "If it reads a field that older data lacks, give that field a default in the step: ({ rate = 5, ...others }) => …",
    );
  }
  return result;
}

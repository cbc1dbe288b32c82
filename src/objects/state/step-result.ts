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

/** Marks instances while a step runs. A spread copies the mark, which tells the copy from other plain objects. */
const CLASS_NUMBER = Symbol("class");

const isInstance = (value: unknown): value is object =>
  kindOf(value) === "[object Object]" && !isPlain(value as object) && !isTable(value);

/**
 * Returns the function that removes the marks, and gives each copy the class of its source. As plain data, a copy would
 * lose its methods, and show pages what its `toJSON` hides.
 */
function markInstances(objects: Iterable<unknown>): (object: object, mayBeCopy: boolean) => void {
  const prototypes: object[] = [];
  for (const object of objects)
    if (isInstance(object))
      Reflect.set(object, CLASS_NUMBER, prototypes.push(Object.getPrototypeOf(object) as object) - 1);
  return (object, mayBeCopy) => {
    if (!Object.hasOwn(object, CLASS_NUMBER)) return;
    if (mayBeCopy && isPlain(object))
      Object.setPrototypeOf(object, prototypes[Reflect.get(object, CLASS_NUMBER) as number]!);
    Reflect.deleteProperty(object, CLASS_NUMBER);
  };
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
  const unmark = markInstances(before.objects.keys());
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
  for (const each of objects.keys()) unmark(each as object, each !== result || isInstance(old));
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

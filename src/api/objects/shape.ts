/** The shape of values: which kinds occur in which places. An import holds the lines of a file against it. */

export interface Shape {
  /** As `kindOfJson` names them. */
  readonly kinds: string[];
  /** By step: a dot and the name of a member, `ELEMENT` or `MAP_KEY`. */
  inner?: Record<string, Shape>;
}

/** The step to the elements of an array or a set, and to the values of a map. */
export const ELEMENT = "element";
export const MAP_KEY = "key";
/** Begins the kind of an instance, which ends with the name of its class. */
export const INSTANCE = "instance of ";

/** An object may be a dictionary, whose names never end. */
const MAX_MEMBERS = 256;
const MAX_DEPTH = 8;

const KINDS: ReadonlyMap<string, string> = /* @__PURE__ */ new Map([
  ["$date", "Date"],
  ["$set", "Set"],
  ["$map", "Map"],
  ["$bigint", "bigint"],
  ["$bytes", "byte array"],
  ["$number", "number"],
  ["$undefined", "undefined"],
  ["$hole", "undefined"],
  ["$ref", "reference"],
]);

/** The kind of value that JSON with tags stands for, and what is inside the tag. */
export function kindOfJson(json: unknown): readonly [kind: string, contents: unknown] {
  if (typeof json !== "object" || json === null) return [json === null ? "null" : typeof json, json];
  if (Array.isArray(json)) return ["array", json];
  const names = Object.keys(json);
  const kind = names.length === 1 ? KINDS.get(names[0]!) : undefined;
  if (kind === undefined) return ["object", json];
  const contents: unknown = Reflect.get(json, names[0]!);
  if (contents === null && kind !== "undefined") return ["tagged null", null];
  const instance = contents as { readonly class: string | null; readonly fields?: unknown };
  if (kind !== "Map" || instance.fields === undefined) return [kind, contents];
  return [instance.class === null ? "object" : INSTANCE + instance.class, instance.fields];
}

export const hasMembers = (kind: string): boolean => kind === "object" || kind.startsWith(INSTANCE);

/** Adds a value, as JSON with tags, to a shape. The order of its members makes no difference. */
export function addToShape(json: unknown, shape: Shape = { kinds: [] }, depth = 0): Shape {
  const [kind, contents] = kindOfJson(json);
  if (!shape.kinds.includes(kind)) shape.kinds.push(kind);
  if (depth === MAX_DEPTH || typeof contents !== "object" || contents === null) return shape;
  let room = MAX_MEMBERS - Object.keys(shape.inner ?? {}).length;
  const add = (step: string, value: unknown): void => {
    const inner = (shape.inner ??= {});
    if (step in inner || room-- > 0) inner[step] = addToShape(value, inner[step], depth + 1);
  };
  if (hasMembers(kind))
    for (const name of Object.keys(contents).sort()) add(`.${name}`, Reflect.get(contents, name));
  else if (Array.isArray(contents))
    for (const element of contents)
      if (kind === "Map" && Array.isArray(element)) {
        add(MAP_KEY, element[0]);
        add(ELEMENT, element[1]);
      } else add(ELEMENT, element);
  return shape;
}

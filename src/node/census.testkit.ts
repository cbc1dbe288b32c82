/** Counts what an object keeps in maps, sets and arrays, also behind private fields. */
import { type Runtime, Session } from "node:inspector";

type Fields = [name: string, value: unknown][];

/** Returns a reader of private fields, which only the inspector sees. A session in this thread answers at once. */
function privateReader(session: Session): (object: object) => Fields {
  const post = <T = { result: Runtime.RemoteObject }>(method: string, parameters: object): T => {
    let answer: unknown;
    session.post(`Runtime.${method}`, parameters, (error, result) => (answer = error ?? result));
    if (answer instanceof Error) throw answer;
    return answer as T;
  };
  const slot = { object: {}, values: [] as unknown[] };
  Reflect.set(globalThis, "census", slot);
  const slotId = post("evaluate", { expression: "census" }).result.objectId;
  Reflect.deleteProperty(globalThis, "census");
  const onSlot = (body: string, given: readonly object[] = []): Runtime.RemoteObject =>
    post("callFunctionOn", {
      objectId: slotId,
      functionDeclaration: `function () { ${body} }`,
      arguments: given,
    }).result;
  return (object) => {
    slot.object = object;
    const { objectId } = onSlot("return this.object");
    const { privateProperties = [] } = post<{ privateProperties?: Runtime.PropertyDescriptor[] }>(
      "getProperties",
      { objectId, ownProperties: true },
    );
    const fields = privateProperties.filter(({ value }) => value?.objectId !== undefined);
    onSlot(
      "this.values = arguments",
      fields.map(({ value }) => ({ objectId: value!.objectId })),
    );
    return fields.map(({ name }, i) => [name, slot.values[i]]);
  };
}

/** The number of entries by "Class.field". What only closures or the simulated world hold is left out. */
export function census(root: object): Map<string, number> {
  const session = new Session();
  session.connect();
  const privateFieldsOf = privateReader(session);
  const counts = new Map<string, number>();
  const found = new Map<object, string>([[root, ""]]);
  const visit = (value: unknown, place: string): void => {
    if (typeof value === "object" && value !== null && !ArrayBuffer.isView(value) && !found.has(value))
      found.set(value, place);
  };
  for (const [object, place] of found) {
    const kind = (object.constructor as { name: string } | undefined)?.name ?? "Object";
    if (object instanceof Map || object instanceof Set || Array.isArray(object)) {
      const values: unknown[] = [...object.values()];
      counts.set(place, (counts.get(place) ?? 0) + values.length);
      for (const value of values) visit(value, `${place}[]`);
    } else if (kind === "Object") {
      for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(object)))
        visit(value, `${place}.${name}`);
    } else if (!/^(Simulated|Schedule)/.test(kind)) {
      for (const [name, value] of [...Object.entries(object), ...privateFieldsOf(object)])
        visit(value, `${kind}.${name}`);
    }
  }
  session.disconnect();
  return counts;
}

/** The classes of rows. As in a field, an instance of one that this release does not declare keeps its name. */
import { getOrInsert } from "../../../core/algorithms/maps.ts";
import { partOf } from "../../state/parts/part.ts";
import { undeclaredNames, ValueClasses } from "../../state/values/value-classes.ts";

class RowClasses extends ValueClasses {
  readonly #declared: ValueClasses;

  constructor(declared: ValueClasses) {
    super({});
    this.#declared = declared;
  }

  override nameOf(instance: object): string | undefined {
    const part = partOf(instance);
    const kept = part?.kind === "object" && part.type !== "" ? part.type : undeclaredNames.get(instance);
    return this.#declared.nameOf(instance) ?? kept;
  }

  override prototypeOf(name: string): object | undefined {
    return this.#declared.prototypeOf(name);
  }

  override onUndeclared(instance: object, name: string): void {
    undeclaredNames.set(instance, name);
  }
}

const known = new WeakMap<ValueClasses, RowClasses>();

export const rowClasses = (declared: ValueClasses): ValueClasses =>
  getOrInsert(known, declared, () => new RowClasses(declared));

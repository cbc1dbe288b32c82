/** Instances that have arrived with undeclared getters (../views/getters.ts). */

/** The slots of the instances that `join` has made. As in a class, their getters are not enumerable. */
export const INSTANCES = new WeakMap<object, readonly unknown[]>();

export function joinInstance(slots: readonly unknown[]): object {
  const [fields, getters, leftOut] = slots as [object, object, string[]];
  const instance = { ...fields };
  for (const [name, value] of Object.entries(getters)) Object.defineProperty(instance, name, { value });
  // The page's types have these too, so `undefined` would be a wrong value.
  for (const name of leftOut)
    Object.defineProperty(instance, name, {
      get() {
        throw new TypeError(`The getter ${name} is not sent to pages. The gateway's log says why.`);
      },
    });
  INSTANCES.set(instance, slots);
  return instance;
}

/** Recognizes the tables of a served class (../../classes/table.ts). Their rows are not part of the state. */

/** Also known to another copy of the package, from which a class may import `table`. */
export const TABLE: unique symbol = Symbol.for("kvorum.objects.table.1");

export const isTable = (
  value: unknown,
): value is { readonly [TABLE]: unknown; checkOwner?(instance: object): void } =>
  typeof value === "object" && value !== null && Object.hasOwn(value, TABLE);

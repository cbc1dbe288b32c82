/** Names an error that declares no name after its class. */

const warned = new WeakSet<object>();

/** `class TooLow extends Error {}` inherits the name "Error". Warns once, unless callers can tell it by a code. */
export function undeclaredNameOf(Class: unknown, hasCode: boolean): string {
  const name = (typeof Class === "function" && Class.name) || "Error";
  if (name === "Error" || name === "Object" || hasCode || warned.has(Class!)) return name;
  warned.add(Class!);
  console.warn(
    `kvorum: callers know the error ${name} only by its class, which minifiers rename. Set its name.`,
  );
  return name;
}

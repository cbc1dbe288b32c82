/**
 * What the CommonJS bundle uses in place of the globals of these names. Jest runs modules in a context of their own,
 * whose built-in classes are not those of Node's modules. Its jsdom environment also lacks `TextEncoder` and
 * `setImmediate`, and its timers are numbers.
 */

/** Not an import: a bundler may take this file into a web page. */
const builtin = (name) => globalThis.process?.getBuiltinModule?.(name);

const { TextEncoder, TextDecoder } = globalThis.TextEncoder === undefined ? builtin("node:util") : globalThis;
export { TextDecoder, TextEncoder };

/** Looked up at each call, so that a test's fake timers apply outside of jsdom. */
const timers = globalThis.document === undefined ? globalThis : (builtin("node:timers") ?? globalThis);
export const setTimeout = (...args) => timers.setTimeout(...args);
export const clearTimeout = (timer) => timers.clearTimeout(timer);
export const setInterval = (...args) => timers.setInterval(...args);
export const clearInterval = (timer) => timers.clearInterval(timer);
export const setImmediate = (...args) => timers.setImmediate(...args);
export const clearImmediate = (immediate) => timers.clearImmediate(immediate);

const tagOf = (value) => Object.prototype.toString.call(value);
const isError = (value) => value instanceof Error || tagOf(value) === "[object Error]";
const matching = (test) => ({ [Symbol.hasInstance]: test });

/** The right sides of `instanceof`: a socket's `Buffer` and an error of `node:fs` come from Node's own context. */
export const OF_ANY_REALM = {
  Uint8Array: matching((value) => ArrayBuffer.isView(value) && value[Symbol.toStringTag] === "Uint8Array"),
  Error: matching(isError),
  RangeError: matching((value) => isError(value) && value.name === "RangeError"),
  TypeError: matching((value) => isError(value) && value.name === "TypeError"),
};

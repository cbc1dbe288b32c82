/**
 * Vitest turns every use of an import into a call of a getter on a dictionary, which V8 cannot inline. No module of
 * ours assigns to an export, so once one has been evaluated its getters can become plain properties.
 */
import type { Plugin } from "vitest/config";

/** Runs at the end of each module, as text. */
function flatten(exports: Record<string, unknown>): void {
  for (const [name, value] of Object.entries(exports)) {
    // What is passed on within a cycle of imports is not there yet.
    if (value !== undefined) Object.defineProperty(exports, name, { value, writable: true });
  }
  // V8 gives fast properties to an object that serves as a prototype.
  for (const name in Object.create(exports)) void name;
}

export const plainExports: Plugin = {
  name: "plain-exports",
  enforce: "post",
  transform: (code, id) =>
    id.endsWith(".ts") ? { code: `${code}\n;(${String(flatten)})(__vite_ssr_exports__);`, map: null } : null,
};

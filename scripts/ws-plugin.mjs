/**
 * Lets an application bundle its gateway into an ES module. `ws` is CommonJS, and esbuild leaves its imports of Node's
 * own modules to a `require`, which ES modules lack. So the chunks import `ws` through a module that defines a global
 * one while `ws` loads. A converted copy of `ws` would miss its security fixes, and Bun's replacement of it.
 */

export const WS_FILES = {
  // It must throw for other names, since that is how `ws` learns that an optional addon is missing.
  "global-require.js": `function requireBuiltin(name) {
  const found = globalThis.process.getBuiltinModule?.(name);
  if (found === undefined) throw new Error(\`Cannot find module '\${name}'\`);
  return found;
}
const isDefined = !("require" in globalThis) && Reflect.set(globalThis, "require", requireBuiltin);
export const removeRequire = () => isDefined && Reflect.deleteProperty(globalThis, "require");
`,
  // Bundlers would skip a module that only passes an export on.
  "ws.js": `import { removeRequire } from "./global-require.js";
import { WebSocketServer as Server } from "ws";
removeRequire();
export const WebSocketServer = Server;
`,
};

/** @type {import("rolldown").Plugin} */
export const wsWithRequire = {
  name: "ws-with-require",
  outputOptions: (options) => ({ ...options, paths: { ws: "./ws.js" } }),
  generateBundle() {
    for (const [fileName, source] of Object.entries(WS_FILES))
      this.emitFile({ type: "asset", fileName, source });
  },
};

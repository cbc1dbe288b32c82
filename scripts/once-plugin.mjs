/** Wraps the code of the client's chunks in the function of once.mjs. */
import { createHash } from "node:crypto";
import { parseAst } from "rolldown/parseAst";
import { onceIn } from "./once.mjs";

/** @typedef {import("rolldown").OutputChunk} Chunk */

export const ONCE = "once.js";

/** @param {Chunk} chunk */
function wrappedModule({ code, fileName }) {
  /** @type {(node: { start: number, end: number }) => string} */
  const textOf = ({ start, end }) => code.slice(start, end);
  const { body } = parseAst(code);
  // Rolldown writes all imports first, and all exports in the last statement.
  const start = body.findLast(({ type }) => type === "ImportDeclaration")?.end ?? 0;
  const last = body.at(-1);
  if (last?.type !== "ExportNamedDeclaration") throw new Error(`${fileName} does not end with its exports.`);
  const locals = last.specifiers.map(({ local }) => textOf(local));
  const names = last.specifiers.map(({ exported }) => textOf(exported));
  return `${code.slice(0, start)}
import { once$ } from "./${ONCE}";
const [${names.map((name) => `${name}$out`).join(", ")}] = once$("${fileName}", (function () {
${code.slice(start, last.start)}return [${locals.join(", ")}];
}));
export { ${names.map((name) => `${name}$out as ${name}`).join(", ")} };
`;
}

/** @param {Chunk} chunk */
const wrappedCommonJs = ({ code, fileName }) =>
  `module.exports = require("./${ONCE}").once$("${fileName}", (function () {\n${code}\nreturn exports;\n}));\n`;

/**
 * @param {string} version
 * @param {(bundle: import("rolldown").OutputBundle) => Chunk[]} select
 * @returns {import("rolldown").Plugin}
 */
export const evaluatedOnce = (version, select) => ({
  name: "evaluated-once",
  generateBundle({ format }, bundle) {
    const hash = createHash("sha256");
    for (const chunk of select(bundle)) {
      hash.update(chunk.code);
      // Entries only pass exports on. Bundlers must see that, to leave out the chunks that a program does not use.
      if (!chunk.isEntry) chunk.code = format === "cjs" ? wrappedCommonJs(chunk) : wrappedModule(chunk);
    }
    const once = `(${onceIn.toString()})("${format}", "${version}+${hash.digest("hex").slice(0, 8)}")`;
    const source = `${format === "cjs" ? "exports." : "export const "}once$ = ${once};\n`;
    this.emitFile({ type: "asset", fileName: ONCE, source });
  },
});

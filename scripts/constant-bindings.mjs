/**
 * Rewrites a chunk so that its code uses only `const` bindings of its own. V8 compiles those in as constants. It
 * reloads and checks a declared function, a `var`, an import and an export at each use, since they may change.
 *
 * With it, scripts that do much work take about 0.97 of the processor time (measured on Node.js 24). Other writes
 * gain nothing measurable.
 *
 * The meaning stays the same because chunks neither import each other nor export variables, which bundles.mjs
 * checks, and because TypeScript refuses assignments to functions and classes.
 */
import { parseAst } from "rolldown/parseAst";

/** @type {(node: ReturnType<typeof parseAst>["body"][number]) => boolean} */
const isClass = (node) =>
  node.type === "VariableDeclaration" &&
  node.kind === "var" &&
  node.declarations.every(({ init }) => init?.type === "ClassExpression");

/** @param {string} code */
export function withConstantBindings(code) {
  /** @type {(node: { start: number, end: number }) => string} */
  const textOf = ({ start, end }) => code.slice(start, end);
  /** @type {[string[], string[], string[]]} */
  const [imports, hoisted, rest] = [[], [], []];
  let end = 0;
  for (const node of parseAst(code).body) {
    const comments = code.slice(end, node.start).trimStart();
    const text = textOf(node);
    end = node.end;
    if (
      node.type === "ImportDeclaration" &&
      node.source.value.startsWith(".") &&
      node.specifiers.length > 0 &&
      node.specifiers.every((specifier) => specifier.type === "ImportSpecifier")
    ) {
      const names = node.specifiers.map(({ imported, local }) => `${textOf(imported)} as ${local.name}$in`);
      imports.push(`import { ${names.join(", ")} } from ${node.source.raw};`);
      for (const { local } of node.specifiers) hoisted.push(`const ${local.name} = ${local.name}$in;`);
    } else if (node.type === "ImportDeclaration") imports.push(text);
    else if (node.type === "FunctionDeclaration") hoisted.push(`const ${node.id?.name} = ${text};`);
    else if (isClass(node)) rest.push(comments + text.replace("var", "const"));
    else if (node.type === "ExportNamedDeclaration" && node.declaration === null && node.source === null) {
      for (const { local, exported } of node.specifiers)
        rest.push(`const ${textOf(exported)}$out = ${textOf(local)};`);
      const names = node.specifiers.map(({ exported }) => `${textOf(exported)}$out as ${textOf(exported)}`);
      rest.push(`export { ${names.join(", ")} };`);
    } else rest.push(comments + text);
  }
  return `${[...imports, ...hoisted, ...rest].join("\n")}\n`;
}

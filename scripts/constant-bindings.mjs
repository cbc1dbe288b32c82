/**
 * Rewrites a chunk so that its code uses only `const` bindings of its own. V8 compiles those in as constants. It
 * reloads and checks a declared function, a `var`, an import and an export at each use, since they may change.
 *
 * The meaning stays the same because chunks neither import each other nor export variables (`requirable` in
 * bundles.mjs), and because TypeScript refuses assignments to functions and classes.
 */
import { parseAst } from "rolldown/parseAst";

const isClass = ({ type, kind, declarations }) =>
  type === "VariableDeclaration" &&
  kind === "var" &&
  declarations.every(({ init }) => init?.type === "ClassExpression");

const importsFromChunk = ({ source, specifiers }) =>
  source.value.startsWith(".") &&
  specifiers.length > 0 &&
  specifiers.every(({ type }) => type === "ImportSpecifier");

const exportsList = ({ type, declaration, source }) =>
  type === "ExportNamedDeclaration" && declaration === null && source === null;

export function withConstantBindings(code) {
  const [imports, hoisted, rest] = [[], [], []];
  let end = 0;
  for (const node of parseAst(code).body) {
    const comments = code.slice(end, node.start).trimStart();
    const text = code.slice(node.start, node.end);
    end = node.end;
    if (node.type === "ImportDeclaration" && importsFromChunk(node)) {
      const names = node.specifiers.map(({ imported, local }) => `${imported.name} as ${local.name}$in`);
      imports.push(`import { ${names.join(", ")} } from ${node.source.raw};`);
      for (const { local } of node.specifiers) hoisted.push(`const ${local.name} = ${local.name}$in;`);
    } else if (node.type === "ImportDeclaration") imports.push(text);
    else if (node.type === "FunctionDeclaration") hoisted.push(`const ${node.id.name} = ${text};`);
    else if (isClass(node)) rest.push(comments + text.replace("var", "const"));
    else if (exportsList(node)) {
      for (const { local, exported } of node.specifiers)
        rest.push(`const ${exported.name}$out = ${local.name};`);
      const names = node.specifiers.map(({ exported }) => `${exported.name}$out as ${exported.name}`);
      rest.push(`export { ${names.join(", ")} };`);
    } else rest.push(comments + text);
  }
  return `${[...imports, ...hoisted, ...rest].join("\n")}\n`;
}

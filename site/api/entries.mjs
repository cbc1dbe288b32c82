/**
 * Reads the public API with the compiler. Most options are intersections of types that are not exported, so their
 * members come from the type checker, not from the declaration's text.
 */
import { readFileSync } from "node:fs";
import { join, relative, sep } from "node:path";
import ts from "typescript";
import { ROOT } from "../../scripts/ensure.mjs";

/**
 * @typedef {(string | { text: string, symbol: ts.Symbol })[]} Code Source text, with the types that it names.
 * @typedef {{ code: Code, comment: string }} Signature
 * @typedef {{ name: string, isMethod: boolean, inheritedFrom?: ts.Symbol, signatures: Signature[] }} Member
 * @typedef {{ name: string, from?: string, file: string, kind: string, isUnion: boolean }} Identity `from`: the entry point.
 * @typedef {Identity & { signatures: Signature[], members: Member[] }} Entry
 */

const readJson = (file) => JSON.parse(readFileSync(join(ROOT, file), "utf8"));
const { options } = ts.convertCompilerOptionsFromJson(readJson("tsconfig.json").compilerOptions, ROOT);

/** An export is documented under the first of these that has it, so `kvorum` follows its subpaths. */
const ENTRY_POINTS = [
  ...Object.keys(readJson("package.json").exports)
    .filter((path) => /^\.\/\w+$/.test(path))
    .concat(".")
    .map((path) => path.replace(".", "kvorum"))
    .map((path) => ({
      from: path.replace(/\/(?!testing)/, "-client/").replace("/client", ""),
      file: join(ROOT, options.paths[path][0]),
      suffix: "",
    })),
  { from: "kvorum-client", file: join(ROOT, "src/entries/browser.ts"), suffix: " in a browser" },
];

const program = ts.createProgram(
  ENTRY_POINTS.map(({ file }) => file),
  options,
);
const checker = program.getTypeChecker();

const fileOf = (node) => relative(ROOT, node.getSourceFile().fileName).replaceAll(sep, "/");
const isOurs = (node) => fileOf(node).startsWith("src/");
const resolved = (symbol) =>
  symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
const withoutImplementation = (nodes) =>
  nodes.every(({ body }) => body) ? nodes : nodes.filter(({ body }) => !body);

function commentOf(node) {
  const { text } = node.getSourceFile();
  const last = ts.getJSDocCommentsAndTags(node).findLast(ts.isJSDoc);
  // The first comment of a file describes the file.
  if (last === undefined || last.pos === 0) return "";
  return text
    .slice(last.pos + 3, last.end - 2)
    .replace(/^ *\* ?/gm, "")
    .replace("@deprecated", "**Deprecated.**")
    .trim();
}

/** @returns {Code} The text of `node` from its name up to `end`. */
function codeOf(node, end = node.end) {
  const file = node.getSourceFile();
  const indent = " ".repeat(file.getLineAndCharacterOfPosition(node.getStart()).character);
  const code = [];
  let position = (node.name ?? node).getStart();
  const textUpTo = (next) =>
    file.text
      .slice(position, next)
      .replaceAll(`\n${indent}`, "\n")
      .replace(/readonly (?=\w+\??:)/g, "");
  const visit = (child) => {
    if (child.pos >= end) return;
    const namesType = ts.isIdentifier(child) && ts.isTypeReferenceNode(child.parent);
    if (!namesType) return void ts.forEachChild(child, visit);
    code.push(textUpTo(child.getStart()), {
      text: child.text,
      symbol: resolved(checker.getSymbolAtLocation(child)),
    });
    position = child.end;
  };
  visit(node);
  return [...code, textUpTo(end).replace(/\s*(=>|[;,{])?\s*$/, "")];
}

/** @returns {Signature} */
function signatureOf(node) {
  const comment = commentOf(node);
  if (ts.isClassDeclaration(node) || ts.isInterfaceDeclaration(node))
    return { comment, code: codeOf(node, node.heritageClauses?.pos ?? node.members.pos) };
  if (ts.isGetAccessor(node) && node.type)
    return { comment, code: [`${node.name.text}: `, ...codeOf(node.type)] };
  const end = node.type?.end ?? (node.body ?? node.initializer?.body)?.pos;
  if (end !== undefined) return { comment, code: codeOf(node, end) };
  return {
    comment,
    code: [`${node.name.getText()}: ${checker.typeToString(checker.getTypeAtLocation(node))}`],
  };
}

const isPublic = (node) =>
  isOurs(node) &&
  !/^(#|\[(?!Symbol\.))/.test(node.name?.getText() ?? "") &&
  node.type?.kind !== ts.SyntaxKind.NeverKeyword &&
  !(ts.getCombinedModifierFlags(node) & ts.ModifierFlags.NonPublicAccessibilityModifier) &&
  !commentOf(node).includes("@internal");

/** Skips conditional types, whose members depend on the type arguments. */
function objectsIn(type) {
  if (type.isUnionOrIntersection()) return type.types.flatMap(objectsIn);
  return type.flags & ts.TypeFlags.Object ? [type] : [];
}

/** @returns {Member[]} */
function membersOf(symbol, node, isConstructible) {
  // The variants of a union read better in its own text.
  if (
    ts.isTypeAliasDeclaration(node) &&
    !ts.isIntersectionTypeNode(node.type) &&
    !ts.isTypeReferenceNode(node.type)
  )
    return [];
  const declarations = objectsIn(checker.getDeclaredTypeOfSymbol(symbol))
    .flatMap((variant) => checker.getPropertiesOfType(variant))
    .flatMap((property) => property.declarations ?? []);
  if (isConstructible) declarations.unshift(...node.members.filter(ts.isConstructorDeclaration));
  const byName = new Map();
  for (const member of new Set(declarations.filter(isPublic))) {
    const name = member.name?.getText() ?? "constructor";
    byName.set(name, [...(byName.get(name) ?? []), member]);
  }
  return [...byName].map(([name, nodes]) => {
    const [first] = nodes;
    // A method without a comment needs no section of its own: it is listed with the properties.
    const isMethod = ts.isFunctionLike(first) && !ts.isAccessor(first) && nodes.some(commentOf);
    const isInherited = isMethod && first.parent !== node && ts.isClassDeclaration(first.parent);
    const inheritedFrom = isInherited ? checker.getSymbolAtLocation(first.parent.name) : undefined;
    return { name, isMethod, inheritedFrom, signatures: withoutImplementation(nodes).map(signatureOf) };
  });
}

/** @returns {Entry} */
function entryOf(symbol, name, from, isValue) {
  const [node] = symbol.declarations;
  const isType = Boolean(symbol.flags & ts.SymbolFlags.Type);
  const isConstructible = isValue && ts.isClassDeclaration(node);
  const kindOfType = isConstructible ? "class" : ts.isTypeAliasDeclaration(node) ? "type" : "interface";
  return {
    name,
    from,
    file: fileOf(node),
    isUnion: isType && checker.getDeclaredTypeOfSymbol(symbol).isUnion(),
    kind: isType ? kindOfType : ts.isFunctionDeclaration(node) ? "function" : "const",
    signatures: withoutImplementation(symbol.declarations).map(signatureOf),
    members: isType ? membersOf(symbol, node, isConstructible) : [],
  };
}

/**
 * The types without which the entry cannot be understood. Those that it only combines are among its members already.
 */
function typesNamedBy({ signatures, members }) {
  const named = (members.length > 0 ? members.flatMap((member) => member.signatures) : signatures)
    .flatMap(({ code }) => code.flatMap((part) => part.symbol ?? []))
    .filter(({ flags }) => flags & (ts.SymbolFlags.Interface | ts.SymbolFlags.TypeAlias));
  return [...named, ...members.flatMap(({ inheritedFrom }) => inheritedFrom ?? [])];
}

/** @returns {Map<ts.Symbol, Entry>} The exports of all entry points, and then the types that they name. */
export function apiEntries() {
  const entries = new Map();
  for (const { from, file, suffix } of ENTRY_POINTS) {
    for (const exported of checker.getExportsOfModule(
      checker.getSymbolAtLocation(program.getSourceFile(file)),
    )) {
      const symbol = resolved(exported);
      const isValue = !ts.isTypeOnlyImportOrExportDeclaration(exported.declarations[0]);
      if (!entries.has(symbol)) entries.set(symbol, entryOf(symbol, exported.name + suffix, from, isValue));
    }
  }
  // The iterator also visits the entries that the loop adds.
  for (const entry of entries.values())
    for (const symbol of typesNamedBy(entry))
      if (!entries.has(symbol) && symbol.declarations?.every(isOurs))
        entries.set(symbol, entryOf(symbol, symbol.name, undefined, false));
  return entries;
}

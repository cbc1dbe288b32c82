/**
 * Mutant schemata: all bugs in one program, each behind a switch. The innermost function around a quotation
 * gets a patched copy of its body in front of its own:
 *
 *   function f() { if (plantedBug.isOn("name")) { PATCHED BODY; return; } BODY }
 */
import type { ESTree } from "rolldown/utils";
import type { Patch } from "./bug.ts";
import { locate, type Place, unknownIdentifiers } from "./locate.ts";
import type { Source } from "./sources.ts";
import { nodesAround, parse } from "./syntax.ts";

interface Insertion {
  readonly at: number;
  readonly code: string;
}

/**
 * The text of each file that has bugs, by its path. It needs `plantedBug` of switch.ts in its scope. Throws
 * if a bug cannot be planted.
 */
export function withSwitches(bugs: readonly Patch[], sources: readonly Source[]): Map<string, string> {
  const files = new Map<Source, { readonly program: ESTree.Program; readonly insertions: Insertion[] }>();
  for (const bug of bugs) {
    const place = locate(bug, sources);
    const { source } = place;
    const unknown = unknownIdentifiers(bug, place, sources);
    if (unknown.length > 0)
      throw new Error(`${bug.name}: its replacement uses ${unknown.join(", ")}, which no source has`);
    const file = files.get(source) ?? { program: parse(source.path, source.text), insertions: [] };
    file.insertions.push(switchFor(bug, place, file.program));
    files.set(source, file);
  }
  return new Map([...files].map(([{ path, text }, { insertions }]) => [path, insert(text, insertions)]));
}

function switchFor({ name, replace }: Patch, place: Place, program: ESTree.Program): Insertion {
  const { source, start, end } = place;
  const body = nodesAround(program, start, end)
    .map(bodyOf)
    .findLast((node) => node !== null && node.start <= start && end <= node.end);
  if (!body) throw new Error(`${name}: its quotation is not within the body of a function in ${source.path}`);
  const { text } = source;
  const patched = `${text.slice(body.start, start)} ${replace.trim()} ${text.slice(end, body.end)}`;
  const isActive = `plantedBug.isOn(${JSON.stringify(name)})`;
  // The node and the fuzzers catch exceptions and report them as violations, so the switch sees them first.
  const watched = (block: string): string => `try ${block} catch (error) { throw plantedBug.note(error); }`;
  return body.type === "BlockStatement"
    ? { at: body.start + 1, code: `if (${isActive}) { ${watched(patched)} return; }` }
    : { at: body.start, code: `${isActive} ? (() => { ${watched(`{ return (${patched}); }`)} })() : ` };
}

function bodyOf(node: ESTree.Node): ESTree.Node | null {
  const isFunction =
    node.type === "FunctionDeclaration" ||
    node.type === "FunctionExpression" ||
    node.type === "ArrowFunctionExpression";
  return isFunction ? node.body : null;
}

function insert(text: string, insertions: readonly Insertion[]): string {
  return insertions
    .toSorted((a, b) => b.at - a.at)
    .reduce((result, { at, code }) => result.slice(0, at) + code + result.slice(at), text);
}

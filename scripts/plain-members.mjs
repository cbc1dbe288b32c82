/**
 * Turns the `#private` members of a node's inner classes into plain properties, such as `head$Queue`. V8 checks
 * each use of a private member. It also sets each declared field to undefined before the constructor does, and
 * then knows neither the field's type nor that it is constant.
 *
 * Plain properties show in `JSON.stringify`, spreads and `util.inspect`. So this is only for folders whose
 * instances are neither serialised nor handed to users.
 */
import { relative, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { parseAst } from "rolldown/parseAst";

const DIST = fileURLToPath(new URL("../dist", import.meta.url));
const INNER_MODULES =
  /^(data|io\/storage|server\/resp|node\/(calls|prefixes|quarantine|replication|requests))\//;

const isInner = (file) => INNER_MODULES.test(relative(DIST, file).replaceAll(sep, "/"));

const nameOf = ({ type, name }) => (type === "PrivateIdentifier" ? `#${name}` : name);

/** The fields that the constructor assigns outside of any branch, and so needs no declaration for. */
function assignedFields(members) {
  const statements = members.find(({ kind }) => kind === "constructor")?.value.body.body ?? [];
  return statements
    .map(({ expression }) => (expression?.operator === "=" ? expression.left : null))
    .filter((left) => left?.object?.type === "ThisExpression" && !left.computed)
    .map(({ property }) => nameOf(property));
}

/** `renamed` has the new name of each private member in scope, or null if it stays private. */
function* editsOf(node, renamed) {
  if (node.type === "PrivateIdentifier") {
    if (renamed.get(node.name) !== null) yield { ...node, text: renamed.get(node.name) };
  } else if (node.operator === "in" && node.left.type === "PrivateIdentifier") {
    throw new Error(`"#${node.left.name} in" needs a private member. Use instanceof.`);
  } else if (node.body?.type === "ClassBody") yield* editsOfClass(node, renamed);
  else {
    for (const child of Object.values(node))
      if (typeof child === "object" && child !== null) yield* editsOf(child, renamed);
  }
}

/** The name of a class keeps its members apart from those of its subclasses. One without a name is left alone. */
function* editsOfClass({ id, superClass, body: { body: members } }, outer) {
  if (superClass !== null) yield* editsOf(superClass, outer);
  const renamed = new Map(outer);
  for (const { key } of members)
    if (key?.type === "PrivateIdentifier") renamed.set(key.name, id && `${key.name}$${id.name}`);
  const assigned = id === null ? [] : assignedFields(members);
  for (const member of members) {
    const isBare = member.value === null && !member.static && !member.computed;
    if (isBare && assigned.includes(nameOf(member.key))) yield { ...member, text: "" };
    else yield* editsOf(member, renamed);
  }
}

export function withPlainMembers(code) {
  const edits = [...editsOf(parseAst(code), new Map())].sort((a, b) => a.start - b.start);
  const parts = edits.map(({ start, text }, at) => code.slice(edits[at - 1]?.end, start) + text);
  return parts.join("") + code.slice(edits.at(-1)?.end);
}

/** A plugin for Rolldown. */
export const plainMembers = {
  name: "plain-members",
  transform: {
    filter: { code: /^(export )?class /m },
    handler: (code, file) => (isInner(file) ? withPlainMembers(code) : null),
  },
};

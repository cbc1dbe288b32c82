/** What the servers of a keyspace have published, and whether their class can load an imported object. */
import {
  type ClassOutline,
  isRecent,
  isRunning,
  OUTLINE,
  publishedOf,
  SERVES,
} from "../../../../api/objects/published.ts";
import { SERVERS_KEY, SIGNATURES_KEY, versionOf } from "../../../../api/objects/served.ts";
import { check } from "../../../../data/commands/rdb/input.ts";
import { parseOutline } from "../../../../objects/classes/outline.ts";
import { fieldsOf, listOf, pairsOf, type PipelineSender, textOf } from "../link.ts";
import type { Address } from "./address.ts";
import type { IncomingObject } from "./incoming.ts";

export interface Servers {
  /** When the keyspace was first served, which tells it from others of its name. Infinite if never. */
  readonly since: number;
  /** Those of the highest version that ran last, the newest first. */
  readonly classes: readonly ClassOutline[];
}

/** Infinite if no server is up. */
async function highestRunningVersion(link: PipelineSender, prefix: string): Promise<number> {
  const key = prefix + SERVERS_KEY;
  if (textOf(await link.attempt("TYPE", key)) !== "directory") return Infinity;
  const servers = listOf(fieldsOf(await link.call("DIRECTORY.INFO", key)).get("servers")!).map(fieldsOf);
  const up = servers.filter((server) => textOf(server.get("status")!) === "up");
  return Math.max(0, ...up.map((server) => versionOf(textOf(server.get("name")!)))) || Infinity;
}

export async function serversOf(link: PipelineSender, prefix: string): Promise<Servers> {
  const key = prefix + SIGNATURES_KEY;
  // A user who may not read the keyspace has none of its objects either.
  const reply = textOf(await link.attempt("TYPE", key)) === "hash" ? await link.call("HGETALL", key) : [];
  const all = pairsOf(listOf<Uint8Array>(reply)).map(publishedOf);
  const releases = all.filter(({ entry }) => entry.startsWith(SERVES));
  const latest = Math.max(...releases.map(({ last }) => last));
  const methodsAt = (time: number): string[] =>
    all.flatMap((each) => (isRunning(each, time) && /^([^= ]+) \[/.exec(each.entry)?.[1]) || []);
  // What a withdrawn canary has published stays for some minutes.
  const running = all.length === 0 ? Infinity : await highestRunningVersion(link, prefix);
  const classes = all
    .filter((each) => each.entry.startsWith(OUTLINE) && isRecent(each, latest))
    .sort((a, b) => Number(isRunning(b, latest)) - Number(isRunning(a, latest)) || b.first - a.first)
    .map(({ entry, last }) => parseOutline(entry.slice(OUTLINE.length), methodsAt(last)))
    .filter(({ version }) => version <= running);
  return {
    since: Math.min(...releases.map(({ first }) => first)),
    classes: classes.filter(({ version }) => classes.every((other) => other.version <= version)),
  };
}

/** Identifies an object across clusters, also after it was deleted. */
export const sourceOf = ({ since }: Servers, { prefix, name }: Address): string | undefined =>
  since === Infinity ? undefined : `${prefix}${name}@${since}`;

/** During a deploy, one of the classes is enough. */
export function checkFits(object: IncomingObject, { classes }: Servers): void {
  const problems = classes.map((outline) => misfit(object, outline) ?? missingStep(object, outline));
  check(problems.length === 0 || problems.includes(null), `${problems[0]}`);
}

/** Servers would refuse such an object, so it must not replace one that works. */
function missingStep({ head, tables }: IncomingObject, outline: ClassOutline): string | null {
  const lack = (subject: string, version: number): string =>
    `${subject} has version ${version}, and its migrations lack step ${version + 1}; deploy that step first, ` +
    `or write "version":${outline.version} if the object is written for the present class`;
  if (head!.version < (outline.earliest ?? 1)) return lack("it", head!.version);
  for (const { name, rows, oldest = 1 } of tables?.tables ?? []) {
    const earliest = outline.members?.tables.find((table) => table.name === name)?.earliest ?? 1;
    if (rows > 0 && oldest < earliest) return lack(`the table ${name}`, oldest);
  }
  return null;
}

function misfit(object: IncomingObject, { version, maxStateBytes, tables }: ClassOutline): string | null {
  const head = object.head!;
  if (head.type !== "served") return "the class of this keyspace is served, not replicated";
  if (head.version > version)
    return `it has version ${head.version}, and the servers have ${version}; deploy that version first`;
  // What an earlier version has stored is for the steps to rename, move or drop.
  const isCurrent = head.version === version;
  if (isCurrent && head.size > maxStateBytes)
    return `its fields take ${head.size} bytes, and the class has a maxStateBytes of ${maxStateBytes}`;
  if (tables === null) return null;
  const hiding = head.fieldNames.find((name) => isCurrent && tables.includes(name));
  if (hiding !== undefined) return `${hiding} is a table of the class; give each of its rows a line`;
  // An export counts the rows of its tables, among them those that an earlier deploy has left.
  const counted = head.tables.flatMap(({ name, rows }) => (rows === undefined ? [] : name));
  const unknown = object.tables?.tables.find(({ name }) => !tables.includes(name) && !counted.includes(name));
  if (unknown === undefined) return null;
  const listed = JSON.stringify([{ name: unknown.name, rows: unknown.rows }]);
  const known = tables.join(", ") || "none";
  return `the class has no table ${unknown.name} (it has ${known}); for that of another deploy, add "tables":${listed}`;
}

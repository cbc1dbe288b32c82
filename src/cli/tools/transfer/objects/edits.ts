/**
 * Puts an edited export in the place of an object that has triggers. Its fields are what the triggers have made of the
 * exported rows. If the stored rows are still those, the triggers need only get the rows that differ in the file, as a
 * backlog of changed rows (src/objects/served/triggers/SPEC.md, TG3).
 */
import { PROGRESS_FIELD, progressOf } from "../../../../api/objects/served.ts";
import { rowText, tableField } from "../../../../api/objects/tables.ts";
import { marksFor } from "../../../../objects/served/tables/triggers/backlog.ts";
import { named } from "../../../../objects/served/tables/catalog.ts";
import { binaryOf } from "../items.ts";
import type { PipelineSender } from "../link.ts";
import { NameSet } from "../name-set.ts";
import { keysOf } from "./address.ts";
import { Sum } from "./digests.ts";
import type { Field, IncomingObject } from "./incoming.ts";
import { type Line, parseLine, type ServedLine } from "./lines.ts";
import type { ObjectReader } from "./reader.ts";
import { storedValue, valueOf } from "./values.ts";

const triggeredRows = (tables: ServedLine["tables"]): string =>
  tables
    .flatMap(({ name, onChange, digest }) =>
      onChange && digest !== String(new Sum()) ? `${name} ${digest}` : [],
    )
    .sort()
    .join();

/**
 * Sets `object.edit` if the file has an edit of the stored object. Otherwise it may tell why not: that object has
 * `changed` since the export, its trigger has a `backlog`, or these very lines were `imported` before.
 */
export async function planEdit(
  link: PipelineSender,
  reader: ObjectReader,
  object: IncomingObject,
): Promise<"changed" | "backlog" | "imported" | undefined> {
  const head = object.head!;
  const triggered = head.tables.filter(({ onChange }) => onChange);
  if (triggered.length === 0 || triggered.some(({ digest }) => !digest)) return undefined;
  // Before the rows: the object is replaced only if its tables still have this revision.
  const progress = await link.call("HGET", keysOf(object)[0], PROGRESS_FIELD);
  const stored = progress instanceof Uint8Array ? progressOf(progress).tables : undefined;
  if (!stored?.tables.length) return undefined;
  const isRepeated = stored.tables.some(({ edit }) => edit === String(object.checked));
  // The object of another cluster never had the exported rows, so repeating that export would not help.
  const refusal = stored.backlog ? "backlog" : object.isAtSource ? "changed" : undefined;
  const olds = new Map(
    triggered.map(({ name }) => [name, { keys: new NameSet(), same: 0, texts: new Map<string, string>() }]),
  );
  let [version, isAsExported] = [1, false];
  for await (const texts of await reader.read(object))
    for (const line of texts.map((text) => parseLine(text) as Line))
      if ("tables" in line) {
        version = line.version!;
        isAsExported = !head.backlog?.length && triggeredRows(line.tables) === triggeredRows(triggered);
        if (!isAsExported && !isRepeated) return refusal;
      } else if ("table" in line && olds.has(line.table)) {
        const [old, key] = [olds.get(line.table)!, line.key!];
        old.keys.add(binaryOf(key));
        if (object.hasRow(line.table, key, line.value)) old.same++;
        else old.texts.set(key, rowText(line.version ?? version, storedValue(valueOf(line.value))));
      }
  const tables = object.tables!;
  const edited = [...olds].filter(
    ([name, old]) => old.texts.size > 0 || old.same < named(tables, name)!.rows,
  );
  if (!isAsExported) return isRepeated && edited.length === 0 ? "imported" : refusal;
  tables.revision = stored.revision + 1;
  const marks: Field[] = [];
  const backlogs = edited.map(([name, { keys, texts }]) => {
    const table = named(tables, name)!;
    table.edit = String(object.checked);
    table.next = Math.max(table.next, named(stored, name)?.next ?? 1);
    const id = marksFor(tables, table, "")!;
    for (const [key, text] of texts) marks.push([tableField(id, key), Buffer.from(text)]);
    return [name, { id, storedKeys: keys }] as const;
  });
  object.edit = { revision: stored.revision, marks, backlogs: new Map(backlogs) };
  return undefined;
}

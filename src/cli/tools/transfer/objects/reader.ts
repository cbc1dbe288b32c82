/** Reads objects from a cluster as lines, each as it was at one moment. It needs no server, and holds up no call. */
import { appendFile, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SUMMARY_FIELD } from "../../../../api/objects/replicated.ts";
import { PROGRESS_FIELD, progressOf } from "../../../../api/objects/served.ts";
import {
  BEFORE_TABLES,
  bytesOfTables,
  keyIn,
  type Span,
  spanOf,
  valueInRow,
  versionOfRow,
} from "../../../../api/objects/tables.ts";
import { type VisitRecord, VISITS_KEY } from "../../../../api/objects/visitors.ts";
import { BEGINNING, linkedEntriesOf, type LinkedEntry } from "../../../../api/types/stream/linked.ts";
import { CodecError } from "../../../../core/bytes.ts";
import { Failure, type Reply } from "../../../../core/reply.ts";
import { check } from "../../../../data/commands/rdb/input.ts";
import { PAIRED_VISIT } from "../../../../objects/classes/visit-calls.ts";
import { snapshotIn } from "../../../../objects/replicated/storage/store.ts";
import { CliError, messageOf } from "../../../shared/failure.ts";
import { printable } from "../../../shared/text/printable.ts";
import { ahead, asBuffer, binaryOf } from "../items.ts";
import { linesOf } from "../json-file.ts";
import { listOf, pairsOf, type PipelineSender, textOf } from "../link.ts";
import type { TransferReport } from "../report.ts";
import { type Address, keysOf, titleOf } from "./address.ts";
import { digestOfFields, Sum } from "./digests.ts";
import { jsonText, type Line, Verbatim } from "./lines.ts";
import { readReplicated } from "./replicated.ts";
import { backloggedIds, readServed } from "./served.ts";
import { type Servers, serversOf, sourceOf } from "./servers.ts";
import { exportedValue, fieldsText, type ReadObject } from "./values.ts";

/** Up to here, one command reads an object with its rows. */
const SMALL = { fields: 2_000, bytes: 512 * 1024 };
/** The lines of a larger one are kept in memory up to so many characters. */
const MAX_HELD_LENGTH = 512 * 1024;
export const CONCURRENT_READS = 32;
const ENTRIES_PER_READ = 128;
const MAX_ATTEMPTS = 10;
/** The fields of a served object's senders. The first is the horizon, which a channel raises when it ends. */
export const INBOX: Span = { from: "i", to: "j" };

/** In batches, without their line breaks. */
export type Lines = AsyncIterable<readonly string[]> | Iterable<readonly string[]>;

type Page = readonly (readonly [field: string, value: Uint8Array])[];
type Pages = (span: Span) => AsyncIterable<Page> | Iterable<Page>;

const utf8 = (bytes: Uint8Array): string => asBuffer(bytes).toString();
const pageOf = (reply: Reply | undefined): Page =>
  pairsOf(listOf<Uint8Array>(reply)).map(([field, value]) => [utf8(field), value]);

/** The moment that was being read is gone. */
class Superseded extends Error {}

/** Any program may have written the keys, so whatever `read` throws only says that they are no object. */
function decoded<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw new CodecError(messageOf(error));
  }
}

export class ObjectReader {
  readonly #link: PipelineSender;
  readonly #report: TransferReport;
  /** By origin. */
  readonly #visits = new Map<string, object>();
  /** By prefix. */
  readonly #servers = new Map<string, Servers>();

  constructor(link: PipelineSender, report: TransferReport) {
    this.#link = link;
    this.#report = report;
  }

  /**
   * The object's line and those of its rows, in the keyspace with the prefix `as`; none if it does not exist. A small
   * one is read at once, and a large one when it is iterated. Either throws `CodecError`, before any line, if it is
   * no object.
   */
  async read(address: Address, as = address.prefix, isSample = false): Promise<Lines> {
    if (address.type === "replicated") return this.#replicated(address, as);
    const [key] = keysOf(address);
    const [size, stored] = await this.#link.all([
      ["HLEN", key],
      ["HGET", key, PROGRESS_FIELD],
    ]);
    if (this.#accepted(size) === 0) return [];
    check(stored instanceof Uint8Array, "it is another program's hash");
    const progress = decoded(() => progressOf(stored));
    const bytes = decoded(() => progress.size + bytesOfTables(progress.tables));
    if (progress.isBlank) return [];
    if (
      Number(size) > SMALL.fields ||
      bytes > SMALL.bytes ||
      progress.tables?.garbage.length ||
      progress.tables?.backlog
    )
      return this.#large(address, as, isSample);
    const pairs = pairsOf(listOf<Uint8Array>(await this.#link.call("HGETALL", key)));
    const all = pageOf(pairs.sort(([a], [b]) => Buffer.compare(a, b)).flat());
    const pages: Pages = ({ from, to }) => [all.filter(([field]) => field >= from && field < to)];
    const batches: string[][] = [];
    const head = await this.#served(address, as, pages, "whole", (lines) => void batches.push(lines));
    return [head, ...batches];
  }

  /** The object's line, and then the first rows of each of its tables, or all of them. */
  async *sample(address: Address, isWhole: boolean): AsyncGenerator<Line> {
    for await (const texts of await this.read(address, address.prefix, !isWhole))
      for (const text of texts) yield JSON.parse(text) as Line;
  }

  /** A text that changes with each message that the object runs. Of a served one without senders, it is the horizon. */
  async inbox(address: Address): Promise<string> {
    if (address.type === "replicated") return (await this.#readReplicated(address))?.inbox ?? "";
    let text = "";
    await this.#inSnapshot(address, async (pages) => {
      text = "";
      for await (const page of pages(INBOX))
        for (const [field, value] of page) text += field.slice(1) + utf8(value);
    });
    return text;
  }

  /** `read` begins again if the snapshot is lost. */
  #inSnapshot(address: Address, read: (pages: Pages) => Promise<void>): Promise<void> {
    const command = ["KVORUM", "HSNAPSHOT", keysOf(address)[0]];
    return this.#attempts(address, async () => {
      const token = textOf(this.#accepted(await this.#link.attempt(...command)));
      if (token === "") return read(() => []);
      try {
        await read((span) => ahead(this.#pages([...command, token], span)));
      } finally {
        await this.#link.attempt(...command, token);
      }
    });
  }

  /** Reads all before it yields, since the snapshot may be lost halfway, and should not wait for a slow pipe. */
  async *#large(address: Address, as: string, isSample: boolean): AsyncGenerator<string[]> {
    let head: string[] = [];
    let held = "";
    let folder: string | undefined;
    const discard = async (): Promise<void> => {
      if (folder !== undefined) await rm(folder, { recursive: true, force: true });
      [held, folder] = ["", undefined];
    };
    try {
      await this.#inSnapshot(address, async (pages) => {
        await discard();
        head = await this.#served(address, as, pages, isSample ? "sample" : "large", async (lines) => {
          held += `${lines.join("\n")}\n`;
          if (held.length <= MAX_HELD_LENGTH) return;
          folder ??= await mkdtemp(join(tmpdir(), "kvorum-export-"));
          await appendFile(join(folder, "lines"), held);
          held = "";
        });
      });
      yield head;
      if (folder !== undefined)
        for await (const lines of linesOf(join(folder, "lines"))) yield lines.filter((line) => line !== "");
      yield held.split("\n").filter((line) => line !== "");
    } finally {
      await discard();
    }
  }

  async *#pages(command: readonly string[], { from, to }: Span): AsyncGenerator<Page> {
    for (;;) {
      const page = pageOf(this.#accepted(await this.#link.attempt(...command, binaryOf(from))));
      yield page.filter(([field]) => field < to);
      const last = page.at(-1)?.[0] ?? to;
      if (last >= to) return;
      from = `${last}\0`;
    }
  }

  /** Gives `take` the lines of the rows, and returns the object's own line, which has their digests. */
  async #served(
    address: Address,
    as: string,
    pages: Pages,
    extent: "whole" | "large" | "sample",
    take: (lines: string[]) => void | Promise<void>,
  ): Promise<string[]> {
    const stored = new Map<string, Uint8Array>();
    for await (const page of pages(BEFORE_TABLES))
      for (const [field, value] of page) stored.set(field, value);
    const object = decoded(() => readServed(address.name, stored));
    if (object === null) return [];
    const digests = new Map<string, string>();
    for (const backlogged of extent === "sample" ? [] : backloggedIds(object.tables))
      for await (const page of pages(spanOf(backlogged)))
        await take(
          page.map(([field, text]) =>
            printable(jsonText({ ...named(address, as), backlogged, key: keyIn(field), text: utf8(text) })),
          ),
        );
    for (const { id, name, rows } of object.tables?.tables ?? []) {
      const start = jsonText({ ...named(address, as), table: name }).slice(0, -1);
      const sum = new Sum();
      let done = 0;
      for await (const page of pages(spanOf(id))) {
        const lines = page.map(([field, bytes]) => {
          const row = utf8(bytes);
          const version = versionOfRow(row) === object.version ? "" : `,"version":${versionOfRow(row)}`;
          const value = exportedValue(valueInRow(row));
          sum.addRow(keyIn(field), JSON.parse(value));
          return printable(`${start},"key":${JSON.stringify(keyIn(field))}${version},"value":${value}}`);
        });
        await take(lines);
        if (extent === "sample") break;
        done += page.length;
        if (extent === "large")
          this.#report.advance(`reading ${name} of ${titleOf(address)}`, { done, total: rows, unit: "row" });
      }
      check(done === rows || extent === "sample", `its table ${name} has ${done} of ${rows} rows`);
      digests.set(name, String(sum));
    }
    const tables = object.members.tables?.map((table) => ({ ...table, digest: digests.get(table.name) }));
    return [await this.#lineOf(address, as, { ...object, members: { ...object.members, tables } })];
  }

  async *#replicated(address: Address, as: string): AsyncGenerator<string[]> {
    const object = await this.#readReplicated(address);
    if (object !== null) yield [await this.#lineOf(address, as, object)];
  }

  #readReplicated(address: Address) {
    const [logKey, snapshotKey] = keysOf(address);
    return this.#attempts(address, async () => {
      const both = [
        ["HGETALL", snapshotKey!],
        ["XREVRANGE", logKey, "+", "-", "COUNT", 1],
      ];
      const replies = this.#accepted((await this.#link.all([["MULTI"], ...both, ["EXEC"]])).at(-1));
      const [fields, last] = listOf(replies).map((reply) => this.#accepted(reply));
      const snapshot = decoded(() => snapshotIn(address.name, new Map(pageOf(fields))));
      const end = linkedEntriesOf(last!)[0]?.id;
      if (end === undefined) return null;
      const log: LinkedEntry[] = [];
      for (let after = snapshot?.entry ?? BEGINNING; after !== end; after = log.at(-1)!.id) {
        const page = linkedEntriesOf(
          await this.#link.call("XRANGE", logKey, `(${after}`, end, "COUNT", ENTRIES_PER_READ),
        );
        if (page[0]?.previous !== after) {
          const summary = await this.#link.call("HGET", snapshotKey!, SUMMARY_FIELD);
          const isSame = textOf(summary) === textOf(new Map(pageOf(fields)).get(SUMMARY_FIELD));
          check(!isSame, "its log does not reach back to its snapshot");
          throw new Superseded("its log was trimmed");
        }
        log.push(...page);
      }
      return decoded(() => readReplicated(address.name, snapshot, log));
    });
  }

  async #lineOf(
    address: Address,
    as: string,
    { graph, version, members, joins, needsSource }: ReadObject,
  ): Promise<string> {
    if (joins.some(({ origin }) => !this.#visits.has(origin))) await this.#readVisits(address);
    const { prefix } = address;
    if (needsSource && !this.#servers.has(prefix))
      this.#servers.set(prefix, await serversOf(this.#link, prefix));
    const fields = fieldsText(graph);
    const all = Object.entries({
      ...named(address, as),
      type: address.type,
      version,
      fields: new Verbatim(fields),
      digest: digestOfFields(JSON.parse(fields) as object),
      deletedFields: graph.fields.filter((field) => !graph.root.has(field)),
      ...members,
      source: needsSource ? sourceOf(this.#servers.get(prefix)!, address) : undefined,
      visits: joins.flatMap(({ origin, digest }) =>
        this.#visits.has(origin) ? { ...this.#visits.get(origin), digest } : [],
      ),
    });
    return printable(
      jsonText(Object.fromEntries(all.filter(([, value]) => !Array.isArray(value) || value.length > 0))),
    );
  }

  async #readVisits({ prefix }: Address): Promise<void> {
    for (const record of listOf<Uint8Array>(await this.#link.call("ZRANGE", prefix + VISITS_KEY, 0, -1))) {
      const [id, , visitor, stamp] = decoded(() => JSON.parse(utf8(record)) as VisitRecord);
      this.#visits.set(PAIRED_VISIT + id, { id, visitor: new Verbatim(exportedValue(visitor)), stamp });
    }
  }

  async #attempts<T>(address: Address, read: () => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++)
      try {
        return await read();
      } catch (error) {
        if (!(error instanceof Superseded)) throw error;
        if (attempt === MAX_ATTEMPTS)
          throw new CliError(`gave up on ${titleOf(address)}: ${error.message}`, "Run the command again.");
        this.#report.say(`reading ${titleOf(address)} again: ${error.message}`);
      }
  }

  #accepted(reply: Reply | undefined): Reply {
    const refusal = reply instanceof Failure ? reply.message : "";
    if (refusal.startsWith("NOSNAPSHOT ")) throw new Superseded(refusal.slice("NOSNAPSHOT ".length));
    check(!refusal.startsWith("WRONGTYPE"), "its key has another type");
    return this.#link.accepted(reply, "to read an object");
  }
}

export const named = ({ name }: Address, prefix: string) => ({
  keyspace: prefix === "" ? undefined : prefix.slice(0, -1),
  object: name,
});

/** Checks, writes and compares the objects of a file, whose lines may come in any order. */
import { CodecError } from "../../../../core/bytes.ts";
import { promisesOf } from "../../../../core/replication/replications.ts";
import { keyspaceNameOf } from "../../../../core/text/keyspace-name.ts";
import { check } from "../../../../data/commands/rdb/input.ts";
import { CliError, messageOf, usage } from "../../../shared/failure.ts";
import { ahead, BATCH_KEYS, binaryOf, type LineFile, type Piece } from "../items.ts";
import { Findings, type TransferReport } from "../report.ts";
import { awaitRoom } from "../room.ts";
import { keyspaceOf, type Server } from "../server.ts";
import { SizeLimits } from "../size-limits.ts";
import { type Choices, EXISTING_ADVICE, verdict } from "../transfer.ts";
import { keysOf, prefixIn } from "./address.ts";
import { objectsText } from "./export.ts";
import { CHANGED, type Field, IncomingObject } from "./incoming.ts";
import { type Line, parseLine } from "./lines.ts";
import { ObjectReader } from "./reader.ts";
import { inTheWay, publish, stage } from "./staging.ts";

/** Calls of the same shard wait while one is applied. */
const BATCH = { fields: 1_000, bytes: 256 * 1024, objects: 100 };

const TRIGGER_ADVICE =
  "Their triggers would count the new rows on top of the old. Remove each with db.KEYSPACE.delete(name), and import " +
  "when its messages are delivered; or skip them with --existing keep";

interface Batch {
  readonly parts: Map<IncomingObject, Uint8Array[]>;
  readonly complete: IncomingObject[];
  fields: number;
  bytes: number;
}

const newBatch = (): Batch => ({ parts: new Map(), complete: [], fields: 0, bytes: 0 });

const wordsOf = ([field, value]: Field): Uint8Array[] => [Buffer.from(field), value];

const pieceOf = ({ prefix }: IncomingObject, elements: Uint8Array[]): Piece => ({
  kind: "piece",
  key: prefix,
  value: { type: "hash", elements },
  offset: 1,
  expiresAt: null,
});

export class ObjectImport {
  readonly #file: LineFile;
  readonly #target: Server;
  readonly #choices: Choices;
  readonly #report: TransferReport;
  readonly #objects = new Map<string, IncomingObject>();
  readonly #existing: Findings;
  readonly #limits: SizeLimits;
  readonly #kept = new Set<IncomingObject>();

  constructor(file: LineFile, target: Server, choices: Choices, report: TransferReport) {
    if (target.db !== 0) throw usage("only database 0 has objects", "Leave out --kvorum-db.");
    this.#file = file;
    this.#target = target;
    this.#choices = choices;
    this.#report = report;
    this.#existing = new Findings(report, choices.existing === "keep" ? "keeping" : "in the way:");
    this.#limits = new SizeLimits(target);
  }

  summary(done: string): string {
    const objects = [...this.#objects.values()].filter((object) => !this.#kept.has(object));
    const rows = objects.reduce((sum, object) => sum + object.rows, 0);
    return `${objectsText(objects.length, rows)} ${done}${this.#kept.size > 0 ? `, ${this.#kept.size} existing kept` : ""}`;
  }

  /** Writes nothing. */
  async check(): Promise<void> {
    await this.#read();
    const all = [...this.#objects.values()];
    for (const prefix of new Set(all.map((object) => object.prefix)))
      if (prefix !== "" && !this.#target.keyspaces.has(prefix.slice(0, -1)))
        this.#report.say(
          `note: default keeps the objects of ${prefix.slice(0, -1)} until that keyspace is created`,
        );
    while (all.length > 0)
      this.#keep(await inTheWay(this.#target.link, all.splice(0, BATCH_KEYS), this.#choices.existing));
    this.#stopIfInTheWay("Nothing was written. ");
    // An object that is replaced stays until its successor is complete.
    for (const note of await this.#limits.check(this.#kept.size === 0)) this.#report.say(note);
  }

  async copy(): Promise<void> {
    const [{ link }, { existing }] = [this.#target, this.#choices];
    try {
      for await (const { parts, complete } of ahead(this.#batches())) {
        await awaitRoom(
          this.#target,
          Array.from(parts, ([object, words]) => pieceOf(object, words)),
        );
        await stage(link, parts);
        this.#keep(await publish(link, complete, existing));
        this.#stopIfInTheWay("");
      }
      for (const object of this.#objects.values())
        if (object.linesLeft > 0 && !this.#kept.has(object)) throw this.#file.refusal(object.line, CHANGED);
    } catch (error) {
      const how = existing === "refuse" ? " with --existing keep" : "";
      this.#report.say(`each object is whole or unchanged; to complete the copy, run it again${how}`);
      throw error;
    }
  }

  /** Compares versions, fields and rows. */
  async compare(): Promise<string> {
    await this.#read();
    const differences = new Findings(this.#report, "differs:");
    const reader = new ObjectReader(this.#target.link, this.#report);
    for (const object of this.#objects.values()) {
      const found = new IncomingObject(object.prefix, object.name, 0, Infinity);
      try {
        for await (const lines of await reader.read(object))
          for (const line of lines) found.check(parseLine(line)!, 0);
        check(found.head !== null, "it is missing");
        check(String(found.data) === String(object.data), "it has other fields or rows");
      } catch (error) {
        if (!(error instanceof CodecError)) throw error;
        differences.add(nameOf(object), error.message);
      }
    }
    return `objects: ${verdict(this.#objects.size, differences)}`;
  }

  async #read(): Promise<void> {
    for await (const lines of this.#lines("checking objects"))
      for (const { id, prefix, line, number } of lines)
        this.#atLine(number, () => {
          const object = this.#objects.get(id) ?? this.#begin(prefix, line.object, number);
          this.#objects.set(id, object);
          this.#limits.add(pieceOf(object, object.check(line, number).flatMap(wordsOf)));
        });
    for (const object of this.#objects.values()) this.#atLine(object.line, () => object.plan());
  }

  #begin(prefix: string, name: string, number: number): IncomingObject {
    check(prefixIn(prefix) === prefix, `${JSON.stringify(prefix)} is not the name of a keyspace and a colon`);
    const keyspace = keyspaceOf(this.#target, prefix);
    check(keyspace !== undefined, `this user has no keyspace for ${JSON.stringify(prefix + name)}`);
    check(
      promisesOf(keyspace.replication).ordered,
      `the ${keyspace.replication} keyspace ${keyspace.name} holds no objects`,
    );
    return new IncomingObject(prefix, name, number, keyspace.limits.maxValueBytes);
  }

  async *#batches(): AsyncGenerator<Batch> {
    let batch = newBatch();
    for await (const lines of this.#lines("writing objects"))
      for (const { id, line, number } of lines) {
        const object = this.#objects.get(id);
        if (object === undefined) throw this.#file.refusal(number, CHANGED);
        if (this.#kept.has(object)) continue;
        for (const field of this.#atLine(number, () => object.fieldsOf(line))) {
          if (
            batch.fields >= BATCH.fields ||
            batch.bytes >= BATCH.bytes ||
            batch.parts.size >= BATCH.objects
          ) {
            yield batch;
            batch = newBatch();
          }
          if (!batch.parts.has(object)) batch.parts.set(object, []);
          batch.parts.get(object)!.push(...wordsOf(field));
          batch.fields++;
          batch.bytes += field[0].length + field[1].length;
        }
        if (object.linesLeft === 0) batch.complete.push(object);
      }
    yield batch;
  }

  /** Those of the objects that were chosen. */
  async *#lines(doing: string): AsyncGenerator<{ id: string; prefix: string; line: Line; number: number }[]> {
    for await (const lines of this.#file.lines()) {
      this.#report.advance(doing, this.#file.bytesRead());
      yield lines.flatMap(([number, text]) => {
        const line = this.#atLine(number, () => parseLine(text));
        if (line === null) return [];
        const keyspace = keyspaceNameOf(line.keyspace ?? "default");
        const own = keyspace === "default" ? "" : `${keyspace}:`;
        const [id] = keysOf({ prefix: own, name: line.object, type: "type" in line ? line.type : "served" });
        return this.#choices.selects(id) ? { id, prefix: this.#choices.prefix + own, line, number } : [];
      });
    }
  }

  /** `work` only computes, so whatever it throws is the fault of the line. */
  #atLine<T>(number: number, work: () => T): T {
    try {
      return work();
    } catch (error) {
      throw this.#file.refusal(number, messageOf(error));
    }
  }

  #keep(objects: readonly IncomingObject[]): void {
    for (const object of objects) {
      this.#kept.add(object);
      this.#existing.add(nameOf(object), "the object exists");
    }
  }

  #stopIfInTheWay(untouched: string): void {
    const { existing } = this.#choices;
    if (this.#kept.size > 0 && existing !== "keep")
      throw new CliError(
        `Kvorum already has ${this.#kept.size} of the objects`,
        `${untouched}${existing === "refuse" ? EXISTING_ADVICE : TRIGGER_ADVICE}.`,
      );
  }
}

const nameOf = ({ prefix, name }: IncomingObject): string => prefix + binaryOf(name);

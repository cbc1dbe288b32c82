/** Checks, writes and compares the objects of a file, whose lines may come in any order. */
import { prefixIn } from "../../../../api/objects/keys.ts";
import { getOrInsert } from "../../../../core/algorithms/maps.ts";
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
import { keysOf, NO_MATCH } from "./address.ts";
import { MisfitError } from "./conversion.ts";
import { planEdit } from "./edits.ts";
import { objectsText } from "./export.ts";
import { Fitting } from "./fitting.ts";
import { CHANGED, type Field, IncomingObject } from "./incoming.ts";
import { COPY_ADVICE, type Line, parseLine, UNSETTLED } from "./lines.ts";
import { CONCURRENT_READS, ObjectReader } from "./reader.ts";
import { receiverOf } from "./served.ts";
import { checkFits, type Servers, serversOf, sourceOf } from "./servers.ts";
import { type Blocked, inTheWay, type Obstacle, publish, stage, wakeAll } from "./staging.ts";

/** Calls of the same shard wait while one is applied. */
const BATCH = { fields: 1_000, bytes: 256 * 1024, objects: 100 };

const AS_NEW_ROWS =
  'without "onChange", "backlog", and the fields and rows that the trigger derives, so that it gets each row anew';

const MISFIT_ADVICE =
  "Nothing was written. Correct the file, or add --as-written if the class does handle what it says.";

const OBSTACLES: Record<Obstacle, readonly [why: string, advice: string]> = {
  exists: ["the object exists", EXISTING_ADVICE],
  sending: [
    "it has messages or changes under way",
    "Import when the servers at both ends have delivered what is under way, or one object at a time",
  ],
  triggered: [
    "its trigger would miss the removal of its rows",
    `Edit a new export of the object, or remove it by db.KEYSPACE.delete(name), and import its lines ${AS_NEW_ROWS}`,
  ],
  changed: [
    "its rows are no longer those that were exported, so its trigger would go wrong",
    "Export the object again, and repeat your edit",
  ],
  backlog: [
    "its trigger has yet to get some of its rows",
    "Export the object again once the trigger has caught up. If `kvorum object waiting` shows that it fails, " +
      "correct the row by a call, or deploy a trigger that handles it",
  ],
  told: ["its trigger would miss the return of its rows", `Import the lines ${AS_NEW_ROWS}`],
  sent: [
    "it may have sent the messages of its line already",
    'Remove "messages" from the line, or import into a new keyspace',
  ],
  held: [
    "its line has messages behind a refused one, and nothing here shows whether they have run since",
    'If they have, remove "messages" and "channels" from the line. To have them sent, remove "source"',
  ],
};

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
  /** Both by prefix. */
  readonly #fittings = new Map<string, Fitting>();
  readonly #servers = new Map<string, Servers>();
  readonly #existing: Findings;
  readonly #limits: SizeLimits;
  readonly #kept = new Set<IncomingObject>();
  readonly #refused: Findings;
  readonly #obstacles: Obstacle[] = [];
  /** The numbers of such lines, by object. */
  readonly #unsettled = new Map<string, number>();

  constructor(file: LineFile, target: Server, choices: Choices, report: TransferReport) {
    if (target.db !== 0) throw usage("only database 0 has objects", "Leave out --kvorum-db.");
    this.#file = file;
    this.#target = target;
    this.#choices = choices;
    this.#report = report;
    this.#existing = new Findings(report, "keeping");
    this.#refused = new Findings(report, "in the way:");
    this.#limits = new SizeLimits(target);
  }

  summary(done: string): string {
    const objects = [...this.#objects.values()].filter((object) => !this.#kept.has(object));
    const rows = objects.reduce((sum, object) => sum + object.rows, 0);
    return `${objectsText(objects.length, rows)} ${done}${this.#kept.size > 0 ? `, ${this.#kept.size} existing kept` : ""}`;
  }

  /** Writes nothing. */
  async check(): Promise<void> {
    await this.#read(false);
    const all = [...this.#objects.values()];
    // Any other object may be the sender.
    for (const [id, number] of this.#unsettled)
      if (all.length > Number(this.#objects.has(id))) throw this.#file.refusal(number, UNSETTLED);
    for (const [prefix, servers] of this.#servers) {
      if (prefix !== "" && !this.#target.keyspaces.has(prefix.slice(0, -1)))
        this.#report.say(
          `note: default keeps the objects of ${prefix.slice(0, -1)} until that keyspace is created`,
        );
      const own = all.filter((object) => object.prefix === prefix);
      if (servers.classes.length === 0 && own.some(({ type }) => type === "served"))
        this.#report.say(
          `note: no server of ${keyspaceIn(prefix)} has published a class to check the objects against`,
        );
      for (const object of own) {
        this.#atLine(object.line, () => checkFits(object, servers));
        object.isAlone = all.length === 1;
        const { source } = object.head!;
        object.isAtSource = source !== undefined && source === sourceOf(servers, object);
      }
    }
    this.#chooseChannels();
    while (all.length > 0) await this.#checkTargets(all.splice(0, BATCH_KEYS));
    this.#stopIfInTheWay("Nothing was written. ");
    // Again, without the objects that are kept.
    this.#chooseChannels();
    this.#checkEditedRows();
    // An object that is replaced stays until its successor is complete.
    for (const note of await this.#limits.check(this.#kept.size === 0)) this.#report.say(note);
  }

  async #checkTargets(objects: readonly IncomingObject[]): Promise<void> {
    const [{ link }, { existing }] = [this.#target, this.#choices];
    const reader = new ObjectReader(link, this.#report);
    const blocked = await inTheWay(link, objects, existing);
    while (blocked.length > 0) {
      const plans = blocked.splice(0, CONCURRENT_READS).map(async ([object, obstacle]) => {
        const mayBeEdit = existing === "replace" && (obstacle === "triggered" || obstacle === "told");
        const outcome = mayBeEdit ? await planEdit(link, reader, object) : undefined;
        if (outcome !== "imported")
          return this.#keep(
            object.edit ? await inTheWay(link, [object], existing) : [[object, outcome ?? obstacle]],
          );
        this.#kept.add(object);
        this.#existing.add(nameOf(object), "these lines have been imported already");
      });
      await Promise.all(plans);
    }
  }

  #checkEditedRows(): void {
    const notes = new Findings(this.#report, "note:");
    for (const [id, object] of this.#objects)
      for (const { name, onChange, digest } of this.#kept.has(object) ? [] : object.head!.tables)
        if (object.edit?.backlogs.has(name))
          notes.add(
            nameOf(object),
            `${onChange}() will get the edited rows of ${name}, and update what it derives`,
          );
        else if (
          onChange &&
          digest &&
          !object.edit &&
          !this.#choices.asWritten &&
          this.#fittings.get(object.prefix)!.hasEditedRows(id, name)
        )
          throw this.#file.refusal(
            object.line,
            `${onChange}() would not get the edits of ${name}, since the old rows are not here`,
            `Nothing was written. Import the lines ${AS_NEW_ROWS}. ` +
              "Add --as-written if you have corrected by hand what it derives.",
          );
  }

  /** At its source, a channel has since delivered its messages. It is restored only if both of its ends are. */
  #chooseChannels(): void {
    const written = [...this.#objects.values()].filter((object) => !this.#kept.has(object));
    const receivers = new Set(
      written.map(({ prefix, name }) => receiverOf({ keyspace: keyspaceIn(prefix), object: name })),
    );
    const channels = written.flatMap(({ head }) => head!.channels ?? []);
    const origins = new Set(channels.flatMap((each) => (receivers.has(receiverOf(each)) ? each.origin : [])));
    for (const object of written) if (object.isAtSource) object.origins = origins;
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
      const all = [...this.#objects.values()];
      for (const object of all)
        if (object.linesLeft > 0 && !this.#kept.has(object)) throw this.#file.refusal(object.line, CHANGED);
      await wakeAll(link, all, this.#kept);
    } catch (error) {
      const how = existing === "refuse" ? " with --existing keep" : "";
      this.#report.say(
        `each object is whole or unchanged; to complete the copy and start its timers and triggers, run it again${how}`,
      );
      throw error;
    }
  }

  /** Compares versions, fields and rows. */
  async compare(): Promise<string> {
    await this.#read(true);
    const differences = new Findings(this.#report, "differs:");
    const reader = new ObjectReader(this.#target.link, this.#report);
    for (const object of this.#objects.values()) {
      const found = new IncomingObject(object.prefix, object.name, 0, Infinity, true);
      try {
        for await (const lines of await reader.read(object))
          for (const line of lines) found.check(parseLine(line) as Line, 0);
        check(found.head !== null, "it is missing");
        check(String(found.data) === String(object.data), "it has other fields or rows");
      } catch (error) {
        if (!(error instanceof CodecError)) throw error;
        differences.add(nameOf(object), error.message);
      }
    }
    return `objects: ${verdict(this.#objects.size, differences)}`;
  }

  async #read(isCompared: boolean): Promise<void> {
    for await (const lines of this.#lines("reading objects"))
      for (const { id, prefix, line, number, text } of lines)
        this.#atLine(number, () => {
          getOrInsert(this.#objects, id, () => this.#begin(prefix, line.object, number, isCompared));
          getOrInsert(this.#fittings, prefix, () => new Fitting(prefix, this.#report)).survey(id, line, text);
        });
    if (this.#objects.size === 0) this.#report.say(`note: ${NO_MATCH}`);
    for (const [prefix, fitting] of this.#fittings) {
      const servers = await serversOf(this.#target.link, prefix);
      this.#servers.set(prefix, servers);
      if (!this.#choices.asWritten) await fitting.sample(this.#target, servers.classes[0]);
    }
    for await (const lines of this.#lines("checking objects"))
      for (const { id, prefix, line, number } of lines)
        this.#atLine(number, () => {
          const object = this.#objects.get(id);
          check(object !== undefined, CHANGED);
          const fields = object.check(this.#fitted(id, prefix, line, number), number);
          this.#limits.add(pieceOf(object, fields.flatMap(wordsOf)));
        });
    for (const object of this.#objects.values())
      this.#atLine(object.line, () => object.plan(this.#servers.get(object.prefix)!.classes[0]));
  }

  #fitted(id: string, prefix: string, line: Line, number: number): Line {
    return this.#choices.asWritten ? line : this.#fittings.get(prefix)!.fit(id, line, number);
  }

  #begin(prefix: string, name: string, number: number, isCompared: boolean): IncomingObject {
    check(prefixIn(prefix) === prefix, `${JSON.stringify(prefix)} is not the name of a keyspace and a colon`);
    const keyspace = keyspaceOf(this.#target, prefix);
    check(keyspace !== undefined, `this user has no keyspace for ${JSON.stringify(prefix + name)}`);
    check(
      promisesOf(keyspace.replication).ordered,
      `the ${keyspace.replication} keyspace ${keyspace.name} holds no objects`,
    );
    return new IncomingObject(prefix, name, number, keyspace.limits.maxValueBytes, isCompared);
  }

  async *#batches(): AsyncGenerator<Batch> {
    let batch = newBatch();
    // Senders come last, or a receiver could run a message and then be replaced.
    const senders: IncomingObject[] = [];
    for await (const lines of this.#lines("writing objects"))
      for (const { id, prefix, line, number } of lines) {
        const object = this.#objects.get(id);
        if (object === undefined) throw this.#file.refusal(number, CHANGED);
        if (this.#kept.has(object)) continue;
        for (const field of this.#atLine(number, () =>
          object.fieldsOf(this.#fitted(id, prefix, line, number)),
        )) {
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
        if (object.linesLeft === 0) (object.head!.channels?.length ? senders : batch.complete).push(object);
      }
    yield batch;
    yield { ...newBatch(), complete: senders };
  }

  /** Those of the objects that were chosen. */
  async *#lines(
    doing: string,
  ): AsyncGenerator<{ id: string; prefix: string; line: Line; number: number; text: string }[]> {
    for await (const lines of this.#file.lines()) {
      this.#report.advance(doing, this.#file.bytesRead());
      yield lines.flatMap(([number, text]) => {
        const line = this.#atLine(number, () => parseLine(text));
        if (line === null) return [];
        const keyspace = keyspaceNameOf(line.keyspace ?? "default");
        const own = keyspace === "default" ? "" : `${keyspace}:`;
        const [id] = keysOf({ prefix: own, name: line.object, type: "type" in line ? line.type : "served" });
        if (!this.#choices.selects(id)) return [];
        if (!("unsettled" in line)) return { id, prefix: this.#choices.prefix + own, line, number, text };
        this.#unsettled.set(id, number);
        return [];
      });
    }
  }

  /** `work` only computes, so whatever it throws is the fault of the line. */
  #atLine<T>(number: number, work: () => T): T {
    try {
      return work();
    } catch (error) {
      throw this.#file.refusal(
        number,
        messageOf(error),
        error instanceof MisfitError ? MISFIT_ADVICE : undefined,
      );
    }
  }

  #keep(blocked: readonly Blocked[]): void {
    for (const [object, obstacle] of blocked) {
      const isKept = (obstacle === "exists" || object.head!.erased) && this.#choices.existing === "keep";
      if (isKept) this.#kept.add(object);
      else this.#obstacles.push(obstacle);
      (isKept ? this.#existing : this.#refused).add(nameOf(object), OBSTACLES[obstacle][0]);
    }
  }

  #stopIfInTheWay(untouched: string): void {
    if (this.#obstacles.length > 0)
      throw new CliError(
        `${this.#obstacles.length} of the objects cannot be written`,
        untouched +
          Array.from(new Set(this.#obstacles), (each) => `${OBSTACLES[each][1]}.`).join(" ") +
          (this.#obstacles.every((each) => each === "exists") ? "" : ` Or ${COPY_ADVICE}.`),
      );
  }
}

const keyspaceIn = (prefix: string): string => prefix.slice(0, -1) || "default";

const nameOf = ({ prefix, name }: IncomingObject): string => prefix + binaryOf(name);

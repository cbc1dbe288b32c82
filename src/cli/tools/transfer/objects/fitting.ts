/** Decides which lines of a file are held against their class, and gathers what the cluster knows of that class. */
import type { ClassOutline } from "../../../../api/objects/published.ts";
import { addToShape, type Shape } from "../../../../api/objects/shape.ts";
import { getOrInsert } from "../../../../core/algorithms/maps.ts";
import { CodecError } from "../../../../core/bytes.ts";
import { isObject } from "../json-values.ts";
import { scan } from "../reading.ts";
import type { TransferReport } from "../report.ts";
import type { Server } from "../server.ts";
import { type Address, addressOf } from "./address.ts";
import {
  fitted,
  fittedMembers,
  isSimilar,
  isUnchecked,
  knownName,
  MisfitError,
  namesIn,
  type Place,
} from "./conversion.ts";
import { digestOfField, Sum } from "./digests.ts";
import type { Line, ObjectLine, RowLine } from "./lines.ts";
import { ObjectReader } from "./reader.ts";

/** Of the file's objects, and again of the others in the keyspace. */
const SAMPLED_OBJECTS = 20;
const MAX_NOTES = { usually: 40, verbose: 10_000 };
/** An export of 0.6.0 has no digests, and is known by these very characters. */
const EXPORTED = /^\{("keyspace":"[^"]*",)?"object":"(\\.|[^"\\])*","type":"\w+","version":\d+,"fields":/;

/** These members show an export also after a program has rewritten its lines with spaces or in another order. */
const hasMembersOfExport = (line: ObjectLine): boolean =>
  line.type === "served" && (line.source !== undefined || line.tables.some(({ rows }) => rows !== undefined));

/** What a first reading finds of one object, whose line may follow its rows. */
interface Survey {
  readonly address: Address;
  version: number;
  isExport: boolean;
  isOldExport: boolean;
  hasEditedFields: boolean;
  /** The digests of its tables: as exported, and as they are in the file. */
  readonly exported: Map<string, string | undefined>;
  readonly found: Map<string, Sum>;
}

const isEdited = ({ exported, found }: Survey, table: string): boolean =>
  exported.get(table) !== String(found.get(table) ?? new Sum());

const isAsExported = ({ digest }: ObjectLine, name: string, json: unknown): boolean =>
  digest?.includes(digestOfField(name, json)) === true;

/** For the lines of one keyspace: `survey` each, then `sample`, then `fit` each. */
export class Fitting {
  readonly #prefix: string;
  readonly #report: TransferReport;
  readonly #surveys = new Map<string, Survey>();
  /** By version, and for rows also by table. */
  readonly #stored = new Map<string, Shape>();
  readonly #notes = new Set<string>();
  #outline: ClassOutline | undefined;

  constructor(prefix: string, report: TransferReport) {
    this.#prefix = prefix;
    this.#report = report;
  }

  survey(id: string, line: Line, text: string): void {
    const survey = getOrInsert(this.#surveys, id, () => ({
      address: { prefix: this.#prefix, name: line.object, type: "type" in line ? line.type : "served" },
      version: 1,
      isExport: false,
      isOldExport: false,
      hasEditedFields: false,
      exported: new Map(),
      found: new Map(),
    }));
    if ("table" in line)
      getOrInsert(survey.found, line.table, () => new Sum()).addRow(
        line.key ?? "",
        JSON.stringify(line.value),
      );
    if (!("type" in line)) return;
    survey.version = line.version ?? 1;
    survey.isExport = line.digest !== undefined;
    survey.isOldExport = line.digest === undefined && (EXPORTED.test(text) || hasMembersOfExport(line));
    survey.hasEditedFields = Object.entries(line.fields).some((field) => !isAsExported(line, ...field));
    if (line.type === "served") for (const { name, digest } of line.tables) survey.exported.set(name, digest);
  }

  hasEditedRows(id: string, table: string): boolean {
    return isEdited(this.#surveys.get(id)!, table);
  }

  /** A class does not show the types of its rows, nor of a field that begins empty or null. Stored objects do. */
  async sample(target: Server, outline: ClassOutline | undefined): Promise<void> {
    this.#outline = outline;
    const surveys = [...this.#surveys.values()];
    const edited = surveys
      .filter((each) => each.hasEditedFields || [...each.found.keys()].some((table) => isEdited(each, table)))
      .slice(0, SAMPLED_OBJECTS);
    if (edited.length === 0) return;
    const foreign = new Set(surveys.flatMap(({ isExport, address }) => (isExport ? [] : address.name)));
    const others: Address[] = [];
    for await (const keys of scan(target, `${this.#prefix}${edited[0]!.address.type}/{*`)) {
      others.push(...keys.flatMap((key) => addressOf(key) ?? []).filter(({ name }) => !foreign.has(name)));
      if (others.length >= SAMPLED_OBJECTS) break;
    }
    const reader = new ObjectReader(target.link, this.#report);
    for (const address of others.slice(0, SAMPLED_OBJECTS))
      await this.#addShapes(reader.sample(address, false), this.#stored);
    // An exported object is read whole, so that its unedited rows are all of known kinds. Any other may hold the
    // mistakes of an earlier import of this file, and counts only where nothing else is stored.
    const doubtful = new Map<string, Shape>();
    for (const { address, isExport } of edited)
      await this.#addShapes(reader.sample(address, isExport), isExport ? this.#stored : doubtful);
    for (const [key, shape] of doubtful) if (!this.#stored.has(key)) this.#stored.set(key, shape);
  }

  async #addShapes(lines: AsyncIterable<Line>, shapes: Map<string, Shape>): Promise<void> {
    const add = (key: string, json: unknown) => shapes.set(key, addToShape(json, shapes.get(key)));
    let version = 1;
    try {
      for await (const line of lines)
        if ("type" in line) {
          version = line.version!;
          add(this.#keyOf(version), line.fields);
        } else if ("table" in line) add(this.#keyOf(line.version ?? version, line.table), line.value);
    } catch (error) {
      // Another program's key says nothing about the class.
      if (!(error instanceof CodecError)) throw error;
    }
  }

  /** The line as its class expects it. Throws `MisfitError`. */
  fit(id: string, line: Line, number: number): Line {
    const survey = this.#surveys.get(id);
    if (survey === undefined || "backlogged" in line) return line;
    const note = (text: string): void => this.#note(number, text);
    const fit = (tell: Place["note"]): Line =>
      "table" in line ? this.#fitRow(line, survey, tell) : this.#fitObject(line, survey, tell);
    if (!survey.isOldExport) return fit(note);
    // Nothing shows whether it was edited, so it is never changed or refused.
    const doubt = 'stored as exported; to have an edited object converted, add "digest":"" to its line';
    try {
      if (JSON.stringify(fit(() => undefined)) !== JSON.stringify(line))
        fit((text) => note(`${doubt}: then ${text}`));
    } catch (error) {
      if (!(error instanceof MisfitError)) throw error;
      note(`stored as exported, although ${error.message}`);
    }
    return line;
  }

  #tableOf(name: string) {
    return this.#outline?.members?.tables.find((table) => table.name === name);
  }

  /** Whether the class reads the fields or rows of this version as they are, without a `migrate`. */
  #isCurrent(version: number, table?: string): boolean {
    const declared = table === undefined ? this.#outline : this.#tableOf(table);
    return version === this.#outline?.version || declared?.migrates === false;
  }

  #keyOf(version: number, table?: string): string {
    return `${this.#isCurrent(version, table) ? this.#outline!.version : version} ${table ?? ""}`;
  }

  #fieldsAt(version: number, note: Place["note"]): Place {
    const declared = this.#isCurrent(version) ? this.#outline!.members?.fields : undefined;
    return { path: "fields", declared, stored: this.#stored.get(this.#keyOf(version)), note };
  }

  #fitObject(line: ObjectLine, survey: Survey, note: Place["note"]): ObjectLine {
    if (line.version === undefined) this.#checkFirstVersion(line, survey, note);
    else if (!survey.isExport && this.#outline?.migrates && line.version < this.#outline.version)
      note(
        `the fields are migrated from version ${line.version}; if they are written for the present class, write "version":${this.#outline.version}`,
      );
    if (!survey.hasEditedFields) return line;
    const place = this.#fieldsAt(survey.version, note);
    const fields = fittedMembers(line.fields, place, (...field) => isAsExported(line, ...field));
    const missing = namesIn(place.declared).filter((name) => !Object.hasOwn(fields, name));
    const edited = Object.entries(fields).flatMap((field) => (isAsExported(line, ...field) ? [] : field[0]));
    const unknown = edited.filter((name) => knownName(name, place) === undefined);
    const functions = (place.declared && this.#outline?.members?.functions) ?? [];
    for (const name of edited)
      if (functions.includes(name) && !namesIn(place.declared).includes(name))
        throw new MisfitError(`fields.${name} would hide the class's getter or method; remove or rename it`);
    for (const name of unknown) {
      const meant = missing.find((each) => isSimilar(name, each));
      if (meant !== undefined)
        throw new MisfitError(`the class has no field ${name}; rename it to ${meant}, or remove it`);
    }
    // A method may create a field that the constructor does not.
    noteUnknown(unknown, place);
    for (const name of edited)
      if (!unknown.includes(name) && isUnchecked(name, Reflect.get(fields, name), place))
        note(`fields.${name} cannot be checked, since it is empty in the class and in stored objects`);
    return { ...line, fields };
  }

  /** A line without a version has version 1. If it was written for the present class, `migrate` would spoil it. */
  #checkFirstVersion({ fields }: ObjectLine, { found }: Survey, note: Place["note"]): void {
    const { version = 1, migrates } = this.#outline ?? {};
    const place = this.#fieldsAt(version, note);
    const names = Object.keys(fields).map((name) => knownName(name, place));
    if (version === 1 || !(migrates || [...found.keys()].some((name) => this.#tableOf(name)?.migrates)))
      return;
    // `credit_cents` is a column for the present `creditCents`, whatever other columns its table has.
    const isRespelled = names.some((name) => name !== undefined && !Object.hasOwn(fields, name));
    const isEarlier =
      !isRespelled &&
      names.includes(undefined) &&
      namesIn(place.declared).some((name) => !names.includes(name));
    if (!isEarlier)
      throw new MisfitError(
        `version is missing, and the class migrates earlier versions; add "version":${version} if the object is ` +
          'written for the present class, or "version":1 to have it migrated',
      );
    note(
      `version is missing, and the fields are not those of version ${version}, so they are migrated from version 1`,
    );
  }

  #fitRow(line: RowLine, survey: Survey, note: Place["note"]): RowLine {
    const { table } = line;
    if (!isEdited(survey, table)) return line;
    const version = line.version ?? survey.version;
    const indexed = (this.#isCurrent(version, table) && this.#tableOf(table)?.by) || [];
    const declared = {
      kinds: [],
      inner: Object.fromEntries(indexed.map((name) => [`.${name}`, { kinds: [] }])),
    };
    const place = {
      path: `${table}[]`,
      declared,
      stored: this.#stored.get(this.#keyOf(version, table)),
      note,
    };
    const value = fitted(line.value, place);
    const names = isObject(value) ? Object.keys(value).filter((name) => !name.startsWith("$")) : [];
    noteUnknown(
      names.filter((name) => !place.stored?.inner?.[`.${name}`]),
      { ...place, declared: undefined },
    );
    return { ...line, value: value ?? null };
  }

  /** Each is said once, with the first line that it is about. */
  #note(number: number, text: string): void {
    const [notes, limit] = [this.#notes, this.#report.verbose ? MAX_NOTES.verbose : MAX_NOTES.usually];
    if (notes.size > limit || notes.has(text)) return;
    const isTooMany = notes.add(text).size > limit;
    this.#report.say(
      isTooMany ? `note: more than ${limit} notes (--verbose shows more)` : `note: line ${number}: ${text}`,
    );
  }
}

function noteUnknown(names: readonly string[], { path, declared, stored, note }: Place): void {
  if (names.length === 0) return;
  const known = namesIn(declared ?? stored)
    .slice(0, 20)
    .join(", ");
  const why = known && `${declared ? "the class has" : "stored objects have"} ${known}`;
  note(
    `${path}: ${names.slice(0, 20).join(", ")} cannot be checked, since ${why || "nothing of the kind is stored yet"}`,
  );
}

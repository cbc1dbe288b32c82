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
  areAlike,
  doubt,
  fitted,
  fittedMembers,
  isUnchecked,
  knownName,
  looksCurrent,
  MisfitError,
  namesIn,
  type Place,
  type Remarks,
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
  hasVersion: boolean;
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
  readonly #said = { note: new Set<string>(), warning: new Set<string>() };
  readonly #isStrict: boolean;
  #outline: ClassOutline | undefined;

  constructor(prefix: string, report: TransferReport, isStrict: boolean) {
    this.#isStrict = isStrict;
    this.#prefix = prefix;
    this.#report = report;
  }

  survey(id: string, line: Line, text: string): void {
    const survey = getOrInsert(this.#surveys, id, () => ({
      address: { prefix: this.#prefix, name: line.object, type: "type" in line ? line.type : "served" },
      version: 1,
      hasVersion: false,
      isExport: false,
      isOldExport: false,
      hasEditedFields: false,
      exported: new Map(),
      found: new Map(),
    }));
    if ("table" in line)
      getOrInsert(survey.found, line.table, () => new Sum()).addRow(line.key ?? "", line.value);
    if (!("type" in line)) return;
    survey.version = line.version ?? 1;
    survey.hasVersion = line.version !== undefined;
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
    // mistakes of an earlier import of this file, and counts only where nothing else is stored. A strict import
    // is how such mistakes are corrected, so for it they never count.
    const doubtful = new Map<string, Shape>();
    for (const { address, isExport } of edited)
      await this.#addShapes(reader.sample(address, isExport), isExport ? this.#stored : doubtful);
    if (this.#isStrict) return;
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
    const say: Remarks["say"] = (level, text) => this.#say(level, number, text);
    const fit = (tell: Remarks["say"], isStrict: boolean): Line => {
      const remarks = { say: tell, isStrict };
      return "table" in line ? this.#fitRow(line, survey, remarks) : this.#fitObject(line, survey, remarks);
    };
    if (!survey.isOldExport || this.#isStrict) return fit(say, this.#isStrict);
    // Nothing shows whether it was edited, so it is never changed or refused.
    try {
      const changed = fit((level, text) => level === "warning" && say(level, text), false);
      if (JSON.stringify(changed) !== JSON.stringify(line))
        fit(
          (level, text) => level === "note" && say("warning", `stored as exported; with --strict, ${text}`),
          false,
        );
    } catch (error) {
      if (!(error instanceof MisfitError)) throw error;
      say("warning", `stored as exported, although ${error.message}`);
    }
    return line;
  }

  #tableOf(name: string) {
    return this.#outline?.members?.tables.find((table) => table.name === name);
  }

  /** Whether the class reads the fields or rows of this version as they are, without a migration. */
  #isCurrent(version: number, table?: string): boolean {
    const declared = table === undefined ? this.#outline : this.#tableOf(table);
    return version === this.#outline?.version || declared?.migrates === false;
  }

  #keyOf(version: number, table?: string): string {
    return `${this.#isCurrent(version, table) ? this.#outline!.version : version} ${table ?? ""}`;
  }

  #fieldsAt(version: number, remarks: Remarks): Place {
    const declared = this.#isCurrent(version) ? this.#outline!.members?.fields : undefined;
    return { path: "fields", declared, stored: this.#stored.get(this.#keyOf(version)), remarks };
  }

  #fitObject(line: ObjectLine, survey: Survey, remarks: Remarks): ObjectLine {
    const { version: present = 1, migrates } = this.#outline ?? {};
    if (migrates && !survey.hasVersion)
      this.#checkFirstVersion(line.fields, this.#fieldsAt(present, remarks));
    else if (migrates && !survey.isExport && survey.version < present)
      remarks.say(
        "note",
        `the fields are migrated from version ${line.version}; ` +
          `if they are written for the present class, write "version":${present}`,
      );
    if (!survey.hasEditedFields) return line;
    const place = this.#fieldsAt(survey.version, remarks);
    const fields = fittedMembers(line.fields, place, (...field) => isAsExported(line, ...field));
    const missing = namesIn(place.declared).filter((name) => !Object.hasOwn(fields, name));
    const edited = Object.entries(fields).flatMap((field) => (isAsExported(line, ...field) ? [] : field[0]));
    const unknown = edited.filter((name) => knownName(name, place) === undefined);
    const functions = (place.declared && this.#outline?.members?.functions) ?? [];
    for (const name of edited)
      if (functions.includes(name) && !namesIn(place.declared).includes(name))
        throw new MisfitError(`fields.${name} would hide the class's getter or method; remove or rename it`);
    for (const name of unknown)
      for (const meant of missing)
        // Only a doubt: `address2` is as close to `address1` as a typing error is.
        if (areAlike(name, meant))
          doubt(remarks, `the class has no field ${name}; rename it to ${meant}, or remove it`);
    // A method may create a field that the constructor does not.
    noteUnknown(unknown, place);
    for (const name of edited)
      if (!unknown.includes(name) && isUnchecked(name, Reflect.get(fields, name), place))
        remarks.say(
          "note",
          `fields.${name} cannot be checked, since it is empty in the class and in stored objects`,
        );
    return { ...line, fields };
  }

  /** A line without a version has version 1. If it was written for the present class, a step would spoil it. */
  #checkFirstVersion(json: unknown, present: Place): void {
    const { version } = this.#outline!;
    if (version === 1) return;
    const problem =
      `version is missing, so ${present.path} would be migrated from version 1; add "version":${version} if the ` +
      'object is written for the present class, or "version":1 to have it migrated';
    if (isObject(json) && looksCurrent(json, present)) throw new MisfitError(problem);
    doubt(present.remarks, problem);
  }

  #fitRow(line: RowLine, survey: Survey, remarks: Remarks): RowLine {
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
      remarks,
    };
    if (!survey.hasVersion && !line.version && this.#tableOf(table)?.migrates) {
      const stored = this.#stored.get(this.#keyOf(this.#outline!.version, table));
      this.#checkFirstVersion(line.value, { ...place, declared: undefined, stored });
    }
    const value = fitted(line.value, place);
    const names = isObject(value) ? Object.keys(value).filter((name) => !name.startsWith("$")) : [];
    noteUnknown(
      names.filter((name) => !place.stored?.inner?.[`.${name}`]),
      { ...place, declared: undefined },
    );
    return { ...line, value: value ?? null };
  }

  /** Each is said once, with the first line that it is about. */
  #say(level: "note" | "warning", number: number, text: string): void {
    const [notes, limit] = [this.#said[level], this.#report.verbose ? MAX_NOTES.verbose : MAX_NOTES.usually];
    if (notes.size > limit || notes.has(text)) return;
    const isTooMany = notes.add(text).size > limit;
    this.#report.say(
      isTooMany
        ? `${level}: more than ${limit} ${level}s (--verbose shows more)`
        : `${level}: line ${number}: ${text}`,
    );
    if (level === "warning" && notes.size === 1)
      this.#report.say("note: what has a warning is imported as written; --strict converts or refuses it");
  }
}

function noteUnknown(names: readonly string[], { path, declared, stored, remarks }: Place): void {
  if (names.length === 0) return;
  const known = namesIn(declared ?? stored)
    .slice(0, 20)
    .join(", ");
  const why = known && `${declared ? "the class has" : "stored objects have"} ${known}`;
  remarks.say(
    "note",
    `${path}: ${names.slice(0, 20).join(", ")} cannot be checked, since ${why || "nothing of the kind is stored yet"}`,
  );
}

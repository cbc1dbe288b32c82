/** Decides which lines of a file are held against their class, and gathers what the cluster knows of that class. */
import type { ClassOutline } from "../../../../api/objects/published.ts";
import { addToShape, type Shape } from "../../../../api/objects/shape.ts";
import { getOrInsert } from "../../../../core/algorithms/maps.ts";
import { CodecError } from "../../../../core/bytes.ts";
import { isObject } from "../json-values.ts";
import { NameSet } from "../name-set.ts";
import { scan } from "../reading.ts";
import type { TransferReport } from "../report.ts";
import type { Server } from "../server.ts";
import { type Address, addressOf } from "./address.ts";
import {
  areAlike,
  fitted,
  fittedMembers,
  isUnchecked,
  knownName,
  MisfitError,
  namesIn,
  type Note,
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

function digestOfRow({ object, table, key, value }: RowLine): string {
  const sum = new Sum();
  sum.addRow(JSON.stringify([object, table, key]), value);
  return String(sum);
}

const isAsExported = ({ digest }: ObjectLine, name: string, json: unknown): boolean =>
  digest?.includes(digestOfField(name, json)) === true;

/** For the lines of one keyspace: `survey` each, then `sample`, then `fit` each. */
export class Fitting {
  readonly #prefix: string;
  readonly #report: TransferReport;
  readonly #surveys = new Map<string, Survey>();
  /** By version, and for rows also by table. */
  readonly #stored = new Map<string, Shape>();
  /** The rows that were read. The class has stored them, so they fit it. */
  readonly #storedRows = new NameSet();
  readonly #said = new Set<string>();
  #outline: ClassOutline | undefined;

  constructor(prefix: string, report: TransferReport) {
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
      await this.#addShapes(reader.sample(address, false));
    // An exported object is read whole, so that its unedited rows are all of known kinds. Any other may hold the
    // mistakes of an earlier import of this file.
    for (const { address, isExport } of edited)
      if (isExport) await this.#addShapes(reader.sample(address, true));
  }

  async #addShapes(lines: AsyncIterable<Line>): Promise<void> {
    const add = (key: string, json: unknown) =>
      this.#stored.set(key, addToShape(json, this.#stored.get(key)));
    let version = 1;
    try {
      for await (const line of lines)
        if ("type" in line) {
          version = line.version!;
          add(this.#keyOf(version), line.fields);
        } else if ("table" in line) {
          add(this.#keyOf(line.version ?? version, line.table), line.value);
          this.#storedRows.add(digestOfRow(line));
        }
    } catch (error) {
      // Another program's key says nothing about the class.
      if (!(error instanceof CodecError)) throw error;
    }
  }

  /** The line as its class expects it. Throws `MisfitError`. */
  fit(id: string, line: Line, number: number): Line {
    const survey = this.#surveys.get(id);
    if (survey === undefined || "backlogged" in line) return line;
    const note: Note = (text) => this.#say(number, text);
    const fit = (tell: Note): Line =>
      "table" in line ? this.#fitRow(line, survey, tell) : this.#fitObject(line, survey, tell);
    if (!survey.isOldExport) return fit(note);
    // Nothing shows whether it was edited, so it is never changed or refused.
    try {
      if (JSON.stringify(fit(() => undefined)) !== JSON.stringify(line))
        fit((text) => note(`stored as exported; in another file, ${text}`));
    } catch (error) {
      if (!(error instanceof MisfitError)) throw error;
      note(`stored as exported, although ${error.message}`);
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

  #fieldsAt(version: number, note: Note): Place {
    const declared = this.#isCurrent(version) ? this.#outline!.members?.fields : undefined;
    return { path: "fields", declared, stored: this.#stored.get(this.#keyOf(version)), note };
  }

  #fitObject(line: ObjectLine, survey: Survey, note: Note): ObjectLine {
    const { version: present = 1, migrates } = this.#outline ?? {};
    if (migrates && !survey.hasVersion) this.#refuseWithoutVersion("fields");
    else if (migrates && !survey.isExport && survey.version < present)
      note(
        `the fields are migrated from version ${line.version}; ` +
          `if they are written for the present class, write "version":${present}`,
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
    for (const name of unknown)
      for (const meant of missing)
        if (areAlike(name, meant))
          throw new MisfitError(`the class has no field ${name}; rename it to ${meant}, or remove it`);
    // A method may create a field that the constructor does not.
    noteUnknown(unknown, place);
    for (const name of edited)
      if (!unknown.includes(name) && isUnchecked(name, Reflect.get(fields, name), place))
        note(`fields.${name} cannot be checked, since it is empty in the class and in stored objects`);
    return { ...line, fields };
  }

  /** A line without a version would have version 1. If it was written for the present class, a step would spoil it. */
  #refuseWithoutVersion(path: string): void {
    const { version } = this.#outline!;
    if (version === 1) return;
    throw new MisfitError(
      `version is missing, so ${path} would be migrated from version 1; add "version":${version} if the ` +
        'object is written for the present class, or "version":1 to have it migrated',
    );
  }

  #fitRow(line: RowLine, survey: Survey, note: Note): RowLine {
    const { table } = line;
    if (!isEdited(survey, table) || (survey.isExport && this.#storedRows.has(digestOfRow(line)))) return line;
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
    if (!survey.hasVersion && !line.version && this.#tableOf(table)?.migrates)
      this.#refuseWithoutVersion(place.path);
    const value = fitted(line.value, place);
    const names = isObject(value) ? Object.keys(value).filter((name) => !name.startsWith("$")) : [];
    noteUnknown(
      names.filter((name) => !place.stored?.inner?.[`.${name}`]),
      { ...place, declared: undefined },
    );
    return { ...line, value: value ?? null };
  }

  /** Each is said once, with the first line that it is about. */
  #say(number: number, text: string): void {
    const limit = this.#report.verbose ? MAX_NOTES.verbose : MAX_NOTES.usually;
    if (this.#said.size > limit || this.#said.has(text)) return;
    const isTooMany = this.#said.add(text).size > limit;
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

/** The libraries of FUNCTION LOAD: records of the first shard of the default keyspace. */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import type { RecordReader, RecordWriter } from "../../core/records.ts";
import { Failure } from "../../core/reply.ts";
import type { Args } from "../engine/contract.ts";
import { copyOf } from "../engine/records/slab.ts";
import { LuaError, LuaLimit, type LuaTable, run } from "../lua/index.ts";
import { messageOf } from "./conversions.ts";
import { libraries, refuseLongSource } from "./programs.ts";
import { functionsOf, loadingGlobals, type Registered } from "./registration.ts";
import { sha1 } from "./sha1.ts";

export const SPACE = "u";

export const MAX_FUNCTIONS = 2000;
export const MAX_BYTES = 4 * 1024 * 1024;
const MAX_LOADING_STEPS = 500_000;
const MAX_LOADING_BYTES = 64 * 1024 * 1024;
export const TOO_MANY = new Failure(
  `ERR All libraries together may have ${MAX_FUNCTIONS} functions and ${MAX_BYTES} bytes`,
);

export interface Library {
  readonly name: string;
  readonly sha: string;
  /** Size of its source and of its functions' names and descriptions. */
  readonly bytes: number;
  readonly functions: readonly Omit<Registered, "callback">[];
}

export function allLibraries(records: RecordReader): readonly Library[] {
  const index = records.get(SPACE, "i");
  return index === undefined ? [] : (JSON.parse(binaryString(index)) as Library[]);
}

const functionId = (name: string): string => `f${name.replace(/[A-Z]/g, (letter) => letter.toLowerCase())}`;

/** The SHA-1 of the library that has this function. */
export const libraryWith = (records: RecordReader, name: string): Uint8Array | undefined =>
  records.get(SPACE, functionId(name));

export const librarySource = (records: RecordReader, sha: string): Uint8Array | undefined =>
  records.get(SPACE, `s${sha}`);

/**
 * Loads all libraries or none, and returns their names. `policy` is `append`, `replace` (libraries of the
 * same name) or `flush` (removes all others).
 */
export function* loadLibraries(
  records: RecordWriter,
  policy: string,
  sources: Args,
  isUpgraded: boolean,
): Generator<void, Args | Failure> {
  let kept = policy === "flush" ? [] : allLibraries(records);
  const added = new Map<Library, Uint8Array>();
  for (const source of sources) {
    const library =
      refuseLongSource(source) ??
      inspect(source, policy === "replace" ? [...added.keys()] : kept, loadingGlobals(isUpgraded));
    yield;
    if (library instanceof Failure) return library;
    const others = kept.filter(({ name }) => name !== library.name);
    const taken = new Set(others.flatMap(({ functions }) => functions.map(({ name }) => functionId(name))));
    const clash = library.functions.find(({ name }) => taken.has(functionId(name)));
    if (clash !== undefined) return new Failure(`ERR Function ${clash.name} already exists`);
    kept = [...others, library];
    const total = kept.reduce((sum, { bytes }) => sum + bytes, 0);
    if (total > MAX_BYTES || taken.size + library.functions.length > MAX_FUNCTIONS) return TOO_MANY;
    added.set(library, source);
  }
  keepOnly(records, kept);
  for (const [{ sha, functions }, source] of added) {
    records.put(SPACE, `s${sha}`, copyOf(source));
    for (const { name } of functions) records.put(SPACE, functionId(name), binaryBytes(sha));
  }
  return [...added.keys()].map(({ name }) => binaryBytes(name));
}

export function keepOnly(records: RecordWriter, kept: readonly Library[]): void {
  const staying = new Set(kept.map(({ sha }) => sha));
  for (const { sha, functions } of allLibraries(records)) {
    if (staying.has(sha)) continue;
    records.delete(SPACE, `s${sha}`);
    for (const { name } of functions) records.delete(SPACE, functionId(name));
  }
  records.put(SPACE, "i", binaryBytes(JSON.stringify(kept)));
}

function inspect(source: Uint8Array, existing: readonly Library[], globals: LuaTable): Library | Failure {
  const sha = sha1(source);
  const program = libraries.get(sha, () => source);
  if (program instanceof Failure) return program;
  const { chunk, heading } = program;
  if (existing.some(({ name }) => name === heading))
    return new Failure(`ERR Library '${heading}' already exists`);
  try {
    // Every call repeats this work.
    const budget = { globals, steps: MAX_LOADING_STEPS, memoryBytes: MAX_LOADING_BYTES };
    const registered = run(budget, () => functionsOf(chunk, globals));
    if (registered.size === 0) return new Failure("ERR No functions registered");
    const functions = [...registered.values()].map(({ name, description, flags }) => ({
      name,
      description,
      flags,
    }));
    return { name: heading, sha, bytes: source.length + JSON.stringify(functions).length, functions };
  } catch (error) {
    if (!(error instanceof LuaError || error instanceof LuaLimit)) throw error;
    const reason = error instanceof LuaError ? messageOf(error) : "ERR FUNCTION LOAD timeout";
    return new Failure(`ERR Error registering functions: ${reason}`);
  }
}

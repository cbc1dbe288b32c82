/**
 * Checks, copies and compares keys at a target. Overwrites and deletes only keys that it owns: those it
 * created, or was told to replace.
 */
import { KEYSPACE_NAME } from "../../../core/text/keyspace-name.ts";
import { plural } from "../../../core/text/plural.ts";
import { CliError } from "../../shared/failure.ts";
import type { Words } from "../../shared/remote/resp-connection.ts";
import { compare } from "./comparison.ts";
import { ahead, inBatches, type Item, type Items, type Piece, quoted, type Source } from "./items.ts";
import { KeyQueue } from "./key-queue.ts";
import { lackingLibraries, libraryName, loadLibrary } from "./libraries.ts";
import { Losses } from "./losses.ts";
import { NameSet } from "./name-set.ts";
import { type Counter, Findings, type TransferReport } from "./report.ts";
import { awaitRoom } from "./room.ts";
import { keyspaceOf, type Server, whyUnfit } from "./server.ts";
import { SizeLimits } from "./size-limits.ts";
import type { State } from "./state.ts";
import { commandsFor, write } from "./writing.ts";

export interface Choices {
  /** Put before every key; a binary string. */
  readonly prefix: string;
  readonly selects: (key: string) => boolean;
  readonly existing: "refuse" | "keep" | "replace";
  readonly skipUnsupported: boolean;
  readonly functions: boolean;
  /** Objects are not held against the fields of their class. */
  readonly asWritten: boolean;
}

export const EXISTING_ADVICE = "Choose --existing keep or --existing replace";

const keysBegunIn = (batch: readonly Item[]): string[] =>
  batch.filter((item) => item.kind === "piece" && item.offset === 0).map(({ key }) => key);

export class Transfer {
  readonly target: Server;
  readonly choices: Choices;
  readonly report: TransferReport;
  readonly state: State | null;
  /** By their names at the target. */
  readonly owned = new NameSet();
  /** Keys that expire within so many milliseconds are written without their expiry, which the source may yet renew. */
  holdsExpiryMs: number | null = null;
  /** By their names at the source: keys whose expiry is held, and streams, whose groups change unannounced. */
  readonly deferred = new KeyQueue();
  /** Keys at the source, for the progress; 0 if unknown. */
  total = 0;
  readonly #source: Source;
  readonly #unfit: Findings;
  readonly #partial: Findings;
  readonly #existing: Findings;
  readonly #ownLibraries = new Set<string>();
  readonly #expired = new NameSet();
  #written = 0;
  /** Collections of the latest batch that are written by several commands, or may go on in the next. */
  #unfinished: readonly string[] = [];

  constructor(source: Source, target: Server, choices: Choices, state: State | null, report: TransferReport) {
    this.#source = source;
    this.target = target;
    this.choices = choices;
    this.state = state;
    this.report = report;
    this.#unfit = new Findings(report, "cannot copy");
    this.#partial = new Findings(report, choices.skipUnsupported ? "copying" : "can only copy");
    this.#existing = new Findings(report, choices.existing === "keep" ? "keeping" : "in the way:");
  }

  /** The source's items as the target should have them. */
  async *adapted(items: Items): AsyncGenerator<Item> {
    const { prefix, selects } = this.choices;
    const losses = new Losses(this.target);
    let dropped: string | null = null;
    for await (const given of items) {
      if (given.kind === "piece" && given.offset === 0) dropped = null;
      if (given.key === dropped || !selects(given.key)) continue;
      const item = prefix === "" ? given : { ...given, key: prefix + given.key };
      // Perhaps only a later piece was unfit: the first must not replace what the target has.
      if (this.#unfit.keys.has(item.key) && !this.owned.has(item.key)) continue;
      const why = item.kind === "unfit" ? item.why : whyUnfit(this.target, item);
      const loss = why === null && item.kind === "piece" ? losses.of(item) : null;
      if (loss !== null) this.#partial.add(item.key, `without ${loss}`);
      const isHeld = item.kind === "piece" && this.#holdsExpiryOf(item);
      const isStream = item.kind === "piece" && item.value.type === "stream";
      if (isHeld || (isStream && this.holdsExpiryMs !== null)) this.deferred.add(given.key);
      if (why !== null) {
        dropped = given.key;
        this.#unfit.add(item.key, why);
        yield { kind: "unfit", key: item.key, why };
      } else if (item.kind === "unfit" || item.expiresAt === null) yield item;
      else if (isHeld) yield { ...item, expiresAt: null };
      else if (item.offset > 0 || item.expiresAt > Date.now()) yield item;
      else {
        dropped = given.key;
        this.#expired.add(item.key);
      }
    }
  }

  #holdsExpiryOf({ expiresAt }: Piece): boolean {
    return expiresAt !== null && this.holdsExpiryMs !== null && expiresAt < Date.now() + this.holdsExpiryMs;
  }

  /** Whether the target had this key before, and keeps it. */
  keeps(key: string): boolean {
    return this.#existing.keys.has(key) && !this.owned.has(key);
  }

  /** For each key of `items`, how the target differs; null if it does not. */
  compare(items: Items): ReturnType<typeof compare> {
    return compare(this.adapted(items), this.target, this.#partial.keys);
  }

  /** Reads the whole source, and throws if anything would be lost or overwritten unasked. Writes nothing. */
  async check(): Promise<void> {
    const { target, report } = this;
    const count = report.counter("checking", (await this.#source.expectedKeys?.()) ?? this.total);
    const mayClash = this.choices.existing !== "replace" && (await target.link.attempt("DBSIZE")) !== 0;
    const destinations = new Destinations(target);
    const limits = new SizeLimits(target);
    this.total = 0;
    for await (const batch of ahead(inBatches(this.adapted(this.#source.items())))) {
      const keys = keysBegunIn(batch);
      for (const key of keys) destinations.add(key);
      for (const item of batch) if (item.kind === "piece") limits.add(item);
      if (mayClash) await this.#vacant(keys);
      // A file alone never lets the event loop see Ctrl-C.
      else await new Promise(setImmediate);
      this.total += keys.length;
      const read = this.#source.bytesRead?.();
      if (read === undefined) count(keys.length);
      else report.advance("checking", read);
    }
    for (const line of destinations.lines()) report.say(line);
    this.#stopIfUnsettled();
    const areNew = this.choices.existing !== "replace" && this.#existing.keys.size === 0;
    for (const note of await limits.check(areNew)) report.say(note);
    await this.#librariesToLoad();
  }

  async copyAll(): Promise<void> {
    await this.copy(this.#source.items(), this.report.counter("copying", this.total));
  }

  /** One batch is read while the one before is written. */
  async copy(items: Items, count?: Counter): Promise<void> {
    for await (const batch of ahead(inBatches(this.adapted(items)))) {
      count?.(keysBegunIn(batch).length);
      await this.#store(batch);
    }
  }

  /** After `copyAll` has failed. */
  get howToComplete(): string {
    // `replace` would overwrite the very keys that were to be kept.
    if (this.choices.existing !== "keep") return "run it again with --existing replace";
    if (this.#unfinished.length === 0) return "run it again";
    return `delete what may be incomplete (${this.#unfinished.map(quoted).join(", ")}) and run it again`;
  }

  async copyLibraries(): Promise<void> {
    for (const code of await this.#librariesToLoad()) {
      await loadLibrary(this.target, code);
      this.#ownLibraries.add(libraryName(code));
      this.report.say(`loaded the library ${libraryName(code)}`);
    }
  }

  /** Returns how many keys were compared; those that differ go to `differences`. */
  async compareAll(differences: Findings): Promise<number> {
    const count = this.report.counter("comparing", this.total);
    let compared = 0;
    for await (const batch of this.compare(this.#source.items())) {
      for (const [key, difference] of batch) {
        if (this.keeps(key)) continue;
        compared++;
        if (difference !== null) differences.add(key, difference);
      }
      count(batch.length);
    }
    this.#stopIfUnsettled();
    return compared;
  }

  get summary(): string {
    return [
      `${plural(this.#written, "key")} written`,
      ...(this.#expired.size > 0 ? [`${this.#expired.size} already expired`] : []),
      ...(this.#existing.keys.size > 0 ? [`${this.#existing.keys.size} existing kept`] : []),
      ...(this.#partial.keys.size > 0 ? [`${this.#partial.summary} copied in part`] : []),
      ...(this.#unfit.keys.size > 0 ? [`${this.#unfit.summary} left out`] : []),
    ].join(", ");
  }

  async #store(batch: readonly Item[]): Promise<void> {
    const { owned, target } = this;
    await awaitRoom(target, batch);
    const unowned = keysBegunIn(batch).filter((key) => !owned.has(key));
    const claimed = this.choices.existing === "replace" ? unowned : await this.#vacant(unowned);
    this.#stopIfUnsettled();
    this.state?.record(claimed);
    for (const key of claimed) owned.add(key);
    const ours = batch.filter(({ key }) => owned.has(key));
    const units = ours.map((item): Words[] =>
      item.kind === "piece" ? commandsFor(target, item) : [["UNLINK", item.key]],
    );
    const last = ours.filter(
      (item) => item === batch.at(-1) && item.kind === "piece" && item.value.type !== "string",
    );
    const inSteps = ours.filter(
      (item, at) => item.kind === "unfit" || item.offset > 0 || units[at]!.length > 1,
    );
    this.#unfinished = Array.from(new Set([...inSteps, ...last]), ({ key }) => key);
    await write(target, units);
    this.#unfinished = last.map(({ key }) => key);
    this.#written += keysBegunIn(ours).length;
  }

  async #vacant(keys: readonly string[]): Promise<string[]> {
    const { link } = this.target;
    // Mostly none exists, which one command can tell.
    if (keys.length === 0 || (await link.attempt("EXISTS", ...keys)) === 0) return [...keys];
    const exist = await link.exist(keys);
    for (const [at, key] of keys.entries()) if (exist[at]!) this.#existing.add(key, "it exists");
    return keys.filter((_, at) => !exist[at]!);
  }

  #stopIfUnsettled(): void {
    const untouched = this.owned.size === 0 ? "Nothing was written. " : "";
    if (this.#unfit.keys.size > 0 && !this.choices.skipUnsupported)
      throw new CliError(
        `cannot copy ${this.#unfit.summary}`,
        `${untouched}Leave them out with --skip-unsupported.`,
      );
    if (this.#partial.keys.size > 0 && !this.choices.skipUnsupported)
      throw new CliError(
        `cannot copy all of ${this.#partial.summary}`,
        `${untouched}Accept that loss with --skip-unsupported.`,
      );
    if (this.#existing.keys.size > 0 && this.choices.existing === "refuse")
      throw new CliError(
        `${this.target.link.name} already has ${this.#existing.keys.size} of the keys`,
        `${untouched}${EXISTING_ADVICE}, or set them apart with --prefix.`,
      );
  }

  async #librariesToLoad(): Promise<string[]> {
    const { functions, existing } = this.choices;
    const codes: string[] = [];
    for (const { code, taken } of await lackingLibraries(
      this.target,
      functions ? await this.#source.libraries() : [],
    )) {
      const name = libraryName(code);
      if (!taken || existing === "replace" || this.#ownLibraries.has(name)) codes.push(code);
      else if (existing === "refuse")
        throw new CliError(
          `${this.target.link.name} has another library named ${name}`,
          `${EXISTING_ADVICE}, or --no-functions.`,
        );
    }
    return codes;
  }
}

/** Summarises the result of a comparison. */
export function verdict(compared: number, differences: Findings): string {
  if (differences.keys.size === 0) return `${compared} compared, all equal`;
  throw new CliError(
    `source and target differ in ${differences.summary}`,
    "Is one of them being written to? A Redis that is in use needs import --live.",
  );
}

const PREFIXES = { counted: 1_000, named: 5 };

/** Tells which keyspaces the keys will go to. */
class Destinations {
  readonly #target: Server;
  readonly #keyspaces = new Map<string, number>();
  /** Prefixes of the keys that go to `default`. */
  readonly #prefixes = new Map<string, number>();

  constructor(target: Server) {
    this.#target = target;
  }

  add(key: string): void {
    const name = keyspaceOf(this.#target, key)?.name;
    if (name === undefined) return;
    this.#keyspaces.set(name, (this.#keyspaces.get(name) ?? 0) + 1);
    if (this.#target.db !== 0) return;
    const prefix = key.slice(0, Math.max(0, key.indexOf(":")));
    const count = this.#prefixes.get(prefix) ?? 0;
    if (
      count > 0 ||
      (prefix !== name && this.#prefixes.size < PREFIXES.counted && KEYSPACE_NAME.test(prefix))
    )
      this.#prefixes.set(prefix, count + 1);
  }

  *lines(): Generator<string> {
    for (const [name, keys] of this.#keyspaces)
      yield `${plural(keys, "key")} for the keyspace ${name} (${this.#target.keyspaces.get(name)!.replication})`;
    const common = [...this.#prefixes].toSorted(([, a], [, b]) => b - a).slice(0, PREFIXES.named);
    if (common.length > 0)
      yield (
        `note: default gets ${common.map(([prefix, keys]) => `${prefix}:* (${keys})`).join(", ")}. ` +
        "Creating a keyspace of such a name later has to move these keys"
      );
  }
}

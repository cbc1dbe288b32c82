/** `kvorum ledger`: ls, append, head, prove, export, verify, drop. */
import { statSync } from "node:fs";
import { Readable } from "node:stream";
import { finished } from "node:stream/promises";
import type { Command } from "commander";
import { MAX_ENTRIES, MAX_ENTRY_BYTES } from "../../../api/types/ledger/limits.ts";
import type { Appended } from "../../../api/types/ledger/replies.ts";
import { headText, type LedgerHead, parseHead } from "../../../api/types/ledger/verify.ts";
import { verifyReceipt } from "../../../client/ledger/receipts.ts";
import { ambiguity, parseNumber } from "../../../core/text/quantities.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, usage } from "../../shared/failure.ts";
import { type ReportFlags, selector, subcommands } from "../../shared/help.ts";
import { typedPath } from "../../shared/input/text-file.ts";
import { textPieces } from "../../shared/input/text-stream.ts";
import { writeNewFile } from "../../shared/new-file.ts";
import { Progress } from "../../shared/progress/progress.ts";
import { reachCurrent } from "../../shared/remote/current-catalog.ts";
import { orderedKeyspaces } from "../../shared/remote/data.ts";
import { oneLine } from "../../shared/text/printable.ts";
import { right, table } from "../../shared/text/table.ts";
import { requireKeyspace } from "../keyspace/names.ts";
import { checkedPages, misfit } from "./checking.ts";
import { exportLine, FORMAT } from "./export-file.ts";
import { listLedgers, RemoteLedger } from "./remote.ts";
import { entriesText, verify } from "./verify.ts";

interface Flags extends ReportFlags {
  readonly file?: string;
  readonly ifSize?: string;
  readonly head?: readonly LedgerHead[];
}

const NAMES = "A ledger is named by its key, such as audit:payments. A head is written SIZE:ROOT.";

const EXAMPLES = [
  ["kvorum ledger ls", "all ledgers, with their heads"],
  ["kvorum ledger append audit 'alice paid 5'", ""],
  ["kvorum ledger append audit --file events.log", "an entry for each line"],
  ["kvorum ledger head audit", "to be kept elsewhere"],
  ["kvorum ledger prove audit 0 > receipt.json", ""],
  ["kvorum ledger export audit audit.jsonl", ""],
  ["kvorum ledger verify audit", "on every replica, and here"],
  ["kvorum ledger verify --file audit.jsonl", "without a cluster"],
  ["kvorum ledger verify audit --file audit.jsonl", "nothing has changed since the export"],
  ["kvorum ledger drop audit SIZE:ROOT", ""],
] as const;

export function defineLedger(ledger: Command, context: CliContext): void {
  const add = subcommands(ledger, EXAMPLES, NAMES);
  add("ls [keyspace]", "List ledgers with their heads.")
    .alias("list")
    .action((keyspace: string | undefined, flags: Flags) => list(keyspace, flags, context));
  add(
    "append <ledger> [entries...]",
    "Append the arguments atomically, or the lines of a file or of standard input in several steps.",
  )
    .addOption(selector("--file <path>", "an entry for each line that is not blank"))
    .option("--if-size <number>", "only while the ledger has so many entries")
    .action((name: string, entries: string[], flags: Flags) => append(name, entries, flags, context));
  add("head <ledger>", "Print the head, which stands for all entries so far.").action(
    async (name: string, flags: Flags) => {
      const head = await (await find(name, flags, context)).existing();
      context.stdout.write(flags.json ? exportLine(head) : `${headText(head)}\n`);
    },
  );
  add("prove <ledger> <index>", "Print an entry's receipt.").action(
    (name: string, index: string, flags: Flags) =>
      prove(name, wholeNumber("the index", index), flags, context),
  );
  add(
    "export <ledger> [file]",
    "Write all entries as JSON lines, verified, to a new file (compressed if *.gz) or standard output.",
  ).action((name: string, file: string | undefined, flags: Flags) =>
    exportTo(name, file ?? "-", flags, context),
  );
  add("verify [ledger]", "Recompute all hashes, and name the first entry that does not fit.")
    .addOption(selector("--file <path>", "an export or a receipt; - is standard input"))
    .option(
      "--head <head>",
      "an earlier head that you trust; may be repeated",
      (text: string, others: readonly LedgerHead[] = []) => [...others, headIn(text)],
    )
    .action(async (given: string | undefined, flags: Flags) => {
      const [name, file] =
        flags.file === undefined && isPath(given) ? [undefined, given] : [given, flags.file];
      if (name === undefined && file === undefined)
        throw usage("there is nothing to verify", "Name a ledger, a --file, or both.");
      const remote = name === undefined ? undefined : await find(name, flags, context);
      await verify({ ledger: remote, file, trusted: flags.head ?? [], json: flags.json === true }, context);
    });
  add("drop <ledger> <head>", "Delete a whole ledger, if this is its head. This cannot be undone.").action(
    async (name: string, head: string, flags: Flags) => {
      const { root } = headIn(head);
      const remote = await find(name, flags, context);
      const { size } = await remote.existing();
      report(name, await remote.post("drop", { root }), `dropped with ${entriesText(size)}`, flags, context);
    },
  );
}

/** A bare word is always a ledger, whatever lies in the present folder. */
const isPath = (text = ""): boolean =>
  text === "-" || (/[./]/.test(text) && statSync(text, { throwIfNoEntry: false })?.isDirectory() === false);

function headIn(text: string): LedgerHead {
  const head = parseHead(text);
  if (head !== null) return head;
  throw usage(
    `"${text}" is not a head`,
    "Write SIZE:ROOT with 64 hexadecimal digits, as `kvorum ledger head` prints it.",
  );
}

function wholeNumber(what: string, text: string): number {
  const value = parseNumber(text);
  if (value !== null && Number.isSafeInteger(value) && value >= 0) return value;
  throw usage(
    `${what}: ${ambiguity(text) ?? `"${text}" is not a whole number`}`,
    "Entries are counted from 0.",
  );
}

const find = async (name: string, { url }: Flags, { env, stderr }: CliContext): Promise<RemoteLedger> =>
  new RemoteLedger(await reachCurrent(url, { env, stderr }), name);

function report(
  name: string,
  outcome: object,
  text: string,
  { json }: Flags,
  { stdout, style }: CliContext,
): void {
  stdout.write(
    json ? exportLine({ name, ...outcome }) : `${style.green("ok")}  ${oneLine(`${name}: ${text}`)}\n`,
  );
}

/** A keyspace that cannot be read does not hide the others. */
async function list(
  keyspace: string | undefined,
  flags: Flags,
  { env, stderr, stdout, style }: CliContext,
): Promise<void> {
  const reached = await reachCurrent(flags.url, { env, stderr }, keyspace);
  if (keyspace !== undefined) requireKeyspace(keyspace, reached.status.keyspaces);
  const asked = orderedKeyspaces(reached).filter((name) => name === (keyspace ?? name));
  const lists = await Promise.allSettled(asked.map((name) => listLedgers(reached.url, name)));
  const ledgers = lists
    .flatMap((each) => (each.status === "fulfilled" ? each.value : []))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const failed = lists.find((each) => each.status === "rejected");
  const rows = ledgers.map(({ name, size, root }) => [name, String(size), root].map(oneLine));
  if (flags.json) stdout.write(exportLine(ledgers));
  else if (rows.length > 0) stdout.write(table(["LEDGER", right("SIZE"), "ROOT"], rows, style));
  else if (failed === undefined)
    stdout.write("No ledgers. The first entry creates one: kvorum ledger append audit hello\n");
  if (failed !== undefined) throw failed.reason;
}

async function append(name: string, entries: string[], flags: Flags, context: CliContext): Promise<void> {
  const given = entries.length > 0 && entries.join() !== "-";
  if (given && flags.file !== undefined)
    throw usage("there are both entries and a --file", "Give one of them.");
  const ifSize = flags.ifSize === undefined ? undefined : wholeNumber("--if-size", flags.ifSize);
  const reads = flags.file !== undefined || context.stdin.isTTY !== true;
  if (flags.file !== undefined) await checkText(flags.file, context);
  const steps = given ? [entries] : reads ? stepsOfLines(textPieces(flags.file ?? "-", context.stdin)) : [];
  const last = await appendAll(await find(name, flags, context), steps, ifSize);
  report(name, last, `appended ${entriesText(last.count)}, up to index ${last.index}`, flags, context);
}

/** Appends cannot be undone, so a file that can be read twice is refused before its first line is appended. */
async function checkText(file: string, { stdin }: CliContext): Promise<void> {
  if (file !== "-" && statSync(typedPath(file), { throwIfNoEntry: false })?.isFile() === true)
    await finished(Readable.from(textPieces(file, stdin)).resume());
}

async function prove(name: string, index: number, flags: Flags, context: CliContext): Promise<void> {
  const receipt = await (await find(name, flags, context)).receipt(index);
  if (receipt.index !== index || !verifyReceipt(receipt, receipt.head))
    throw misfit(name, index, "its proof does not lead to the head");
  context.stdout.write(exportLine(receipt));
}

async function exportTo(name: string, file: string, flags: Flags, context: CliContext): Promise<void> {
  const remote = await find(name, flags, context);
  const head = await remote.existing();
  async function* text(): AsyncGenerator<string, void, undefined> {
    yield exportLine({ format: FORMAT, name, ...head });
    const progress = new Progress(context);
    let done = 0;
    try {
      for await (const page of checkedPages(remote, head, [])) {
        progress.update(`exporting ${name}`, {
          done: (done += page.length),
          total: head.size,
          unit: "entry",
        });
        yield page.map(exportLine).join("");
      }
    } finally {
      progress.stop();
    }
  }
  if (file === "-") {
    context.stdout.holdsData?.("file");
    for await (const piece of text()) {
      context.stdout.write(piece);
      await context.stdout.drained?.();
    }
    return;
  }
  await writeNewFile(typedPath(file), text());
  report(name, head, `exported ${entriesText(head.size)}, head ${headText(head)}`, flags, context);
}

// `kvorum ledger append`: any number of lines, in as few steps as their size allows.

/** A body of this size passes in every keyspace, however small its values. */
const STEP_BYTES = 60_000;

/** Without blank lines. A step never waits for the next piece, so that `tail -f` can feed it. */
async function* stepsOfLines(pieces: AsyncIterable<string>): AsyncGenerator<string[], void, undefined> {
  let begun = "";
  for await (const piece of pieces) {
    const lines = (begun + piece).split(/[\r\n]/);
    begun = lines.pop()!;
    yield* inSteps(lines);
    if (begun.length > MAX_ENTRY_BYTES)
      throw usage(
        `a line is longer than ${MAX_ENTRY_BYTES} bytes`,
        "Store it elsewhere, and append its hash.",
      );
  }
  yield* inSteps([begun]);
}

function* inSteps(lines: readonly string[]): Generator<string[], void, undefined> {
  let [step, bytes] = [[] as string[], 0];
  for (const line of lines.filter((each) => each.trim() !== "")) {
    const length = Buffer.byteLength(JSON.stringify(line));
    if (step.length === MAX_ENTRIES || (step.length > 0 && bytes + length > STEP_BYTES)) {
      yield step;
      [step, bytes] = [[], 0];
    }
    step.push(line);
    bytes += length;
  }
  if (step.length > 0) yield step;
}

/** Appends cannot be undone, so an error reports how far it got. */
async function appendAll(
  ledger: RemoteLedger,
  steps: AsyncIterable<string[]> | Iterable<string[]>,
  ifSize: number | undefined,
): Promise<Appended & { readonly count: number }> {
  let last: Appended | undefined;
  let count = 0;
  try {
    for await (const data of steps) {
      last = await ledger.post("append", {
        data,
        ...(ifSize !== undefined && { ifSize: ifSize + count }),
      });
      count += data.length;
    }
  } catch (error) {
    if (!(error instanceof CliError) || last === undefined) throw error;
    throw new CliError(
      error.message,
      `Before that it appended ${entriesText(count)}, up to index ${last.index}. ${error.advice}`,
    );
  }
  if (last === undefined)
    throw usage("there is nothing to append", "Give the entries as arguments, or one on each line.");
  return { ...last, count };
}

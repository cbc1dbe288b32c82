/** `kvorum import` and `export`. */
import { type Command, Option } from "commander";
import { DATABASES } from "../../../core/keys/databases.ts";
import type { CliContext, Output } from "../../shared/context.ts";
import { CliError, usage } from "../../shared/failure.ts";
import { addHelp, ADDRESS_OPTION, choice, selector } from "../../shared/help.ts";
import { printable } from "../../shared/text/printable.ts";
import { TransferReport } from "./report.ts";
import { DEFAULT_STATE, type Flags, runExport, runImport } from "./run.ts";

const NOTES = "The exit code is 1 if keys cannot be copied, are in the way, or differ in the comparison.";

function database(text: string): number {
  if (/^\s*\d{1,9}\s*$/.test(text)) return Number(text);
  throw usage(`--db: "${text}" is not the number of a database`, "Write it as --db 0.");
}

function ownDatabase(text: string): number {
  if (/^\s*\d{1,2}\s*$/.test(text) && Number(text) < DATABASES) return Number(text);
  throw usage(`--kvorum-db: "${text}" is not a database`, `Choose one from 0 to ${DATABASES - 1}.`);
}

const withCommonOptions = (target: Command): Command =>
  target
    .addOption(
      selector(
        "--match <pattern>",
        "only keys and objects (KEYSPACE:NAME) that match, as in SCAN; without functions",
      ),
    )
    .option("--prefix <text>", "put this before every key, such as a keyspace's name and a colon")
    .addOption(
      choice("--existing <what>", "what to do where the target has a key", [
        "refuse",
        "keep",
        "replace",
      ]).default("refuse"),
    )
    .option(
      "--skip-unsupported",
      "name the keys, or their parts, that cannot be copied, and go on without them",
    )
    .option("--no-functions", "leave out libraries of functions")
    .option("--dry-run", "check everything, write nothing")
    .option("--no-compare", "leave out the comparison at the end")
    .addOption(
      new Option("--compare-only", "compare the source's keys with the target, write nothing").conflicts([
        "live",
        "dryRun",
      ]),
    )
    .option("--verbose", "name every key that is left out or differs, not only the first")
    .addOption(
      selector("--db <number>", "only this database of Redis or of the file (default: all)", database),
    )
    .addOption(selector("--kvorum-db <number>", "the database of Kvorum that goes with it", ownDatabase))
    .option("--redis-password-file <file>", "file with the password for Redis (or REDISCLI_AUTH)")
    .option("--redis-ca <file>", "use TLS with Redis, and trust this certificate authority")
    .option("--redis-cert <file>", "client certificate for Redis")
    .option("--redis-key <file>", "its private key")
    .option(...ADDRESS_OPTION);

export function defineImport(target: Command, context: CliContext): void {
  withCommonOptions(target)
    .option("--as-written", "store fields and rows as the file has them, whatever their class holds")
    .option("--live", "follow the changes of Redis until --switch; nothing expires here before")
    .addOption(
      new Option("--switch", "finish the live import that is running: set expiries, compare").conflicts([
        "live",
        "dryRun",
        "compareOnly",
        "compare",
        "db",
        "kvorumDb",
        "match",
        "prefix",
      ]),
    )
    .option("--state <path>", `folder from which a live import resumes (default: ${DEFAULT_STATE})`)
    .option(
      "--accept-restart",
      "resume although Redis has restarted without most keys, and delete those here",
    )
    .option("--early-expiry", "live: set expiries beyond 10 minutes while copying, which shortens the switch")
    .option("--trust-notifications", "where Redis refuses CONFIG GET: notify-keyspace-events is EA")
    .action((from: string | undefined, flags: Flags) =>
      reported(flags, context, context.stdout, (report) => runImport(from, flags, context, report)),
    );
  addHelp(
    target,
    [
      ["kvorum import keys.jsonl", "also gzip, and - for standard input"],
      ["kvorum import dump.rdb", "every database keeps its number"],
      ["kvorum import redis://10.0.0.9:6379 --live", "copies, then follows"],
      ["kvorum import --switch", "in another terminal, once the writers have stopped"],
    ],
    NOTES,
  );
}

export function defineExport(target: Command, context: CliContext): void {
  withCommonOptions(target)
    .addOption(selector("--keyspace <name>", "only the keys of this keyspace; without functions"))
    .option("--strip-keyspace", "take its name and the colon off every key")
    .action((to: string, flags: Flags) =>
      reported(flags, context, to === "-" ? context.stderr : context.stdout, (report) =>
        runExport(to, flags, context, report),
      ),
    );
  addHelp(
    target,
    [
      ["kvorum export keys.jsonl.gz", ""],
      ["kvorum export - --keyspace carts", "to standard output"],
      ["kvorum export ada.jsonl --match accounts:ada", "one object"],
      ["kvorum export redis://10.0.0.9:6379", ""],
    ],
    NOTES,
  );
}

async function reported(
  flags: Flags,
  context: CliContext,
  output: Output,
  run: (report: TransferReport) => Promise<string>,
): Promise<void> {
  const end = new AbortController();
  const report = new TransferReport(context, end.signal, flags.verbose === true);
  const advice =
    flags.switch === true ? "The switch goes on: see the import's output." : "The copy is not complete.";
  const stopListening = context.onSignal(() => end.abort(new CliError("interrupted", advice)));
  try {
    const summary = await run(report);
    report.clear();
    output.write(`ok  ${printable(summary)}\n`);
  } catch (error) {
    report.clear();
    end.signal.throwIfAborted();
    throw error;
  } finally {
    stopListening();
    // Closes the connections.
    end.abort();
  }
}

/** `kvorum doctor`: what is wrong with a cluster or a data directory, and what to do. */
import { tmpdir } from "node:os";
import type { Command } from "commander";
import { plural } from "../../../core/text/plural.ts";
import { diagnose, type Problem } from "../../../node/report/diagnosis.ts";
import { listOf } from "../../../node/report/phrases.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, EXIT, usage } from "../../shared/failure.ts";
import { addHelp, type ReportFlags, URL_OPTION, wordList } from "../../shared/help.ts";
import { typedPath } from "../../shared/input/text-file.ts";
import { healthView } from "../../shared/remote/cluster-status.ts";
import { nodeUrls } from "../../shared/remote/http-client.ts";
import { jsonText } from "../../shared/text/output.ts";
import { printable } from "../../shared/text/printable.ts";
import type { Style } from "../../shared/text/style.ts";
import { writeReport } from "./bug-report/report.ts";
import { checkCluster } from "./cluster-checks.ts";
import { nodeDirectories, SCRATCH_OPTION, withCopies } from "./directories.ts";
import { checkDirectory, type DirectoryReport } from "./directory-checks.ts";
import { during, problemsText, shardsText } from "./text.ts";

interface DoctorFlags extends ReportFlags {
  readonly ignore?: readonly string[];
  readonly report?: string;
  readonly scratch?: string;
}

export function defineDoctor(doctor: Command, context: CliContext): void {
  doctor
    .option(...URL_OPTION)
    .option("--json", "print JSON")
    .option("--ignore <codes>", "leave out the findings with these codes, separated by commas", wordList)
    .option("--report <file>", "write a file for a bug report, without keys, values, names or secrets")
    .option(...SCRATCH_OPTION)
    .action(async (paths: string[], flags: DoctorFlags) => {
      if (flags.report !== undefined) {
        if (flags.json === true || flags.ignore !== undefined)
          throw usage(
            "--report takes neither --json nor --ignore",
            "The file is JSON, and has all findings.",
          );
        const urls = paths.length > 0 && flags.url === undefined ? null : nodeUrls(flags.url, context.env);
        await writeReport(typedPath(flags.report), urls, await examine(paths, flags, context), context);
        return;
      }
      if (paths.length > 0 && flags.url !== undefined)
        throw usage(
          "--url and a directory exclude each other",
          "Examine a running cluster, or the directories of stopped nodes.",
        );
      const problems = await (paths.length === 0
        ? ofCluster(flags, context)
        : ofDirectories(paths, flags, context));
      const critical = problems.filter(({ severity }) => severity === "critical").length;
      if (critical > 0)
        throw new CliError(
          `found ${plural(critical, "critical problem")}`,
          "Each says what to do.",
          EXIT.unavailable,
        );
      if (problems.length > 0)
        throw new CliError(
          `found ${plural(problems.length, "warning")}`,
          "Name those that you accept with --ignore.",
        );
    });
  addHelp(
    doctor,
    [
      ["kvorum doctor", "the cluster: outages, versions, clocks, certificates, users, disks, backups"],
      ["kvorum doctor --ignore no-users --json", "for scripts"],
      ["kvorum doctor --report report.json", "for a bug report; exits with 0 once the file is written"],
      ["kvorum doctor /var/lib/kvorum", "the directory of a stopped node, which stays as it is"],
    ],
    "Exit codes: 0 at most notes, 1 warnings, 2 wrong command line, 3 no node answered, 4 critical problems.",
  );
}

async function ofCluster(
  flags: DoctorFlags,
  { env, stdout, style }: CliContext,
): Promise<readonly Problem[]> {
  const view = await healthView(nodeUrls(flags.url, env)).catch((error: unknown) => {
    if (!(error instanceof CliError) || error.exitCode !== EXIT.unreachable) throw error;
    throw new CliError(
      error.message,
      `${error.advice} If a node does not start, run \`kvorum doctor DIRECTORY\`.`,
      error.exitCode,
      error,
    );
  });
  const diagnosis = diagnose(view, {
    ignored: flags.ignore ?? [],
    further: await checkCluster(view),
  });
  const { summary, problems, notes } = diagnosis;
  stdout.write(
    flags.json === true
      ? jsonText(diagnosis)
      : `${style.bold(summary)}\n${problemsText([...problems, ...notes], style)}`,
  );
  return problems;
}

async function examine(
  paths: readonly string[],
  { ignore = [], scratch = tmpdir() }: DoctorFlags,
  context: CliContext,
): Promise<readonly DirectoryReport[]> {
  const directories: DirectoryReport[] = [];
  for (const path of nodeDirectories(paths)) {
    const report = await during(`reading ${path}`, context, () =>
      withCopies(scratch, context, (open) => checkDirectory(path, open)),
    );
    directories.push({ ...report, problems: report.problems.filter(({ code }) => !ignore.includes(code)) });
  }
  return directories;
}

async function ofDirectories(
  paths: readonly string[],
  flags: DoctorFlags,
  context: CliContext,
): Promise<readonly Problem[]> {
  const directories = await examine(paths, flags, context);
  context.stdout.write(
    flags.json === true
      ? jsonText({ directories })
      : directories.map((report) => directoryText(report, context.style)).join("\n"),
  );
  return directories.flatMap(({ problems }) => problems);
}

function directoryText({ directory, holds, problems }: DirectoryReport, style: Style): string {
  const title = `${style.bold(printable(directory))}\n`;
  if (holds === null) return title + problemsText(problems, style);
  const { name, cluster, format, members, users, shards } = holds;
  const whose = `Node ${name} of cluster ${cluster} (${listOf(members)}), format ${format}, ${plural(users, "user")}.`;
  return `${title}${printable(whose)} Log and state are intact.\n${shardsText(shards, style)}${problemsText(problems, style)}`;
}

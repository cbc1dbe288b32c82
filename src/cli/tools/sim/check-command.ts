/** `kvorum check`: checks a history that was recorded anywhere. docs/guides/histories.md describes the format. */
import { readFile } from "node:fs/promises";
import { buffer as readStream } from "node:stream/consumers";
import { Command } from "commander";
import { plural } from "../../../core/text/plural.ts";
import { decodeText, TextError } from "../../../core/text/text.ts";
import { checkLinearizability } from "../../../sim/checkers/consistency/linearizability.ts";
import { checkSequential } from "../../../sim/checkers/consistency/sequential.ts";
import { MODEL_NAMES, MODELS, type ModelName } from "../../../sim/checkers/consistency/object-kinds.ts";
import { formatVerdict, type Verdict } from "../../../sim/checkers/verdict.ts";
import { HistoryError, type Operation } from "../../../sim/history/event.ts";
import { parseHistory } from "../../../sim/history/parse.ts";
import type { CliContext } from "../../shared/context.ts";
import { messageOf } from "../../shared/failure.ts";
import { choice } from "../../shared/help.ts";
import { printable } from "../../shared/text/printable.ts";

export const CHECK_EXIT_CODES = { ok: 0, violated: 1, badInput: 2, undecided: 3 } as const;

const CONSISTENCIES = ["linearizable", "sequential"] as const;

export interface CheckOptions {
  readonly model: ModelName;
  readonly consistency: (typeof CONSISTENCIES)[number];
  readonly json?: boolean;
}

export interface CheckReport {
  readonly output: string;
  readonly exitCode: number;
}

/** The `check` command. Exit codes: 0 ok, 1 violated, 2 bad input or usage, 3 undecided. */
export function checkCommand({ stdout, stderr }: Pick<CliContext, "stdout" | "stderr"> = process): Command {
  return new Command("check")
    .description("Check a recorded history of operations against a model.")
    .argument("<file>", "the history, as JSON lines; - reads standard input")
    .addOption(choice("--model <model>", "what the history's keys are", MODEL_NAMES).makeOptionMandatory())
    .addOption(
      choice("--consistency <consistency>", "what is promised", CONSISTENCIES).default("linearizable"),
    )
    .option("--json", "print the verdict as one JSON object")
    .addHelpText(
      "after",
      "\nExit codes: 0 ok, 1 violated, 2 bad input or usage, 3 undecided within the budget.",
    )
    .exitOverride((error) => {
      process.exit(error.exitCode === 0 ? 0 : CHECK_EXIT_CODES.badInput);
    })
    .action(async (file: string, options: CheckOptions) => {
      const { output, exitCode } = await runCheck(file, options);
      const stream = exitCode === CHECK_EXIT_CODES.badInput && options.json !== true ? stderr : stdout;
      stream.write(`${options.json === true ? output : printable(output)}\n`);
      process.exitCode = exitCode;
    });
}

/** Reads the file, or standard input for `-`, and checks it. Never throws on invalid input. */
export async function runCheck(file: string, options: CheckOptions): Promise<CheckReport> {
  const name = file === "-" ? "standard input" : file;
  let content: string;
  try {
    content = decodeText(file === "-" ? await readStream(process.stdin) : await readFile(file));
  } catch (error) {
    if (error instanceof TextError) return badInput(`${name}: ${error.message}`, options, error.line);
    return badInput(messageOf(error), options);
  }
  return checkText(content, name, options);
}

/** Checks the content of a history; `name` is what messages call it. */
export function checkText(content: string, name: string, options: CheckOptions): CheckReport {
  let operations: readonly Operation[];
  let verdict: Verdict;
  try {
    ({ operations } = parseHistory(content));
    const kind = MODELS[options.model];
    verdict =
      options.consistency === "sequential"
        ? checkSequential(operations, kind)
        : checkLinearizability(operations, kind);
  } catch (error) {
    if (!(error instanceof HistoryError)) throw error;
    return badInput(`${name}: ${error.message}`, options, error.line);
  }
  const exitCode = CHECK_EXIT_CODES[verdict.ok === "unknown" ? "undecided" : verdict.ok ? "ok" : "violated"];
  if (options.json === true)
    return { output: JSON.stringify(asJson(verdict, operations, options)), exitCode };
  const checked = `${plural(operations.length, "operation")}, model ${options.model}, ${options.consistency}`;
  return { output: `${formatVerdict(verdict)}${verdict.ok === true ? " " : "\n"}(${checked})`, exitCode };
}

function asJson(verdict: Verdict, operations: readonly Operation[], options: CheckOptions): object {
  const { model, consistency } = options;
  const common = { verdict: nameOf(verdict), model, consistency, operations: operations.length };
  switch (verdict.ok) {
    case true:
      return common;
    case "unknown":
      return { ...common, why: verdict.why };
    case false:
      return {
        ...common,
        problem: verdict.problem,
        explanation: verdict.evidence.lines,
        // Lines instead of operations: they are in the file.
        lines: verdict.evidence.operations.map((operation) => ({
          invoked: operation.call,
          completed: operation.return === Infinity ? null : operation.return,
        })),
      };
  }
}

function nameOf(verdict: Verdict): "ok" | "violated" | "unknown" {
  if (verdict.ok === "unknown") return "unknown";
  return verdict.ok ? "ok" : "violated";
}

function badInput(message: string, options: CheckOptions, line?: number): CheckReport {
  const exitCode = CHECK_EXIT_CODES.badInput;
  if (options.json !== true) return { output: `error: ${message}`, exitCode };
  return {
    output: JSON.stringify({ verdict: "error", error: message, ...(line === undefined ? {} : { line }) }),
    exitCode,
  };
}

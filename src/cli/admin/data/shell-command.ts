/** `kvorum shell`: commands from the keyboard, or from a file, one a line. */
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import type { Command } from "commander";
import { Failure, type Reply } from "../../../core/reply.ts";
import { splitLine } from "../../../core/text/split-line.ts";
import { TextError } from "../../../core/text/text.ts";
import type { Address } from "../../../core/world.ts";
import { formatAddress } from "../../../server/options/notation.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, messageOf, usage } from "../../shared/failure.ts";
import { ADDRESS_OPTION, addHelp } from "../../shared/help.ts";
import { textPieces } from "../../shared/input/text-stream.ts";
import { connectFirst, respAddresses } from "../../shared/remote/resp-client.ts";
import { formatReply } from "../../shared/resp/format-reply.ts";
import { printable } from "../../shared/text/printable.ts";
import { ShellSession } from "./shell-session.ts";

export function defineShell(shell: Command, context: CliContext): void {
  shell
    .option(...ADDRESS_OPTION)
    .action((flags: { address?: string }) => runShell(respAddresses(flags.address, context.env), context));
  addHelp(
    shell,
    [
      ["kvorum shell", ""],
      ["kvorum shell --address 10.0.0.5:7410", ""],
      ["kvorum shell < commands.txt", "stops with exit code 1 at the first that fails"],
    ],
    'Arguments with spaces go in quotes: set greeting "hello world". Leave with exit or Ctrl-D.',
  );
}

async function runShell(addresses: readonly Address[], context: CliContext): Promise<void> {
  const interactive = context.stdin.isTTY === true && context.stdout.isTTY;
  const session = new ShellSession(await connectFirst(addresses), addresses);
  const lines = createInterface({
    input: interactive ? context.stdin : Readable.from([]),
    ...(interactive ? { output: process.stdout } : {}),
    terminal: interactive,
    historySize: 1_000,
    removeHistoryDuplicates: true,
  });
  const prompt = () => {
    if (!interactive) return;
    lines.setPrompt(context.style.bold(`${formatAddress(session.connection.address)}> `));
    lines.prompt();
  };
  if (interactive) context.stdout.write(context.style.dim("exit or Ctrl-D leaves, help tells more\n"));

  let number = 0;
  prompt();
  try {
    for await (const line of interactive ? lines : pipedLines(context.stdin)) {
      const verdict = await runLine(line, session, context);
      number++;
      if (verdict === "leave") break;
      // Later lines may rely on this one, as FLUSHDB does on SELECT.
      if (verdict === "failed" && !interactive)
        throw new CliError(
          `line ${number} failed, and no later line has run`,
          `Its reply above says why.${session.isInMulti ? " Nothing since MULTI has run." : ""}`,
        );
      prompt();
    }
  } finally {
    lines.close();
    session.connection.close();
  }
  if (!interactive && session.isInMulti)
    throw new CliError("the input ends inside a transaction", "Nothing since MULTI has run. Add EXEC.");
}

async function* pipedLines(stdin: Readable): AsyncGenerator<string> {
  let begun = "";
  try {
    for await (const piece of textPieces("-", stdin)) {
      const lines = piece.split("\n");
      lines[0] = begun + lines[0]!;
      begun = lines.pop()!;
      yield* lines;
    }
  } catch (error) {
    if (!(error instanceof CliError && error.cause instanceof TextError)) throw error;
    const done = error.cause.line === 1 ? "Nothing has run." : "The lines before it have run, and no others.";
    throw usage(error.message, `${done} Write bytes that are no text in double quotes, as "\\xff".`);
  }
  yield begun;
}

async function runLine(
  line: string,
  session: ShellSession,
  context: CliContext,
): Promise<"done" | "failed" | "leave"> {
  const args = splitLine(line);
  if (args === null) {
    context.stdout.write("Quotes do not match.\n");
    return "failed";
  }
  const first = args[0] === undefined ? "" : Buffer.from(args[0]).toString().toLowerCase();
  if (first === "" || first.startsWith("#")) return "done";
  if (first === "exit" || first === "quit") return "leave";
  if (first === "help") {
    context.stdout.write("Type any command, such as: set a 1, get a, hset h field value, command count.\n");
    return "done";
  }
  try {
    const reply = await session.send(first, args);
    const text = formatReply(reply);
    context.stdout.write(`${reply instanceof Failure ? context.style.red(text) : text}\n`);
    return hasFailed(reply) || (first === "exec" && !Array.isArray(reply)) ? "failed" : "done";
  } catch (error) {
    context.stdout.write(`${context.style.red(`(error) ${printable(messageOf(error))}`)}\n`);
    return "failed";
  }
}

/** The reply to EXEC holds those of its commands. It is null if a watched key has changed. */
const hasFailed = (reply: Reply): boolean =>
  reply instanceof Failure || (Array.isArray(reply) && reply.some(hasFailed));

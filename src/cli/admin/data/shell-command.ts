/** `kvorum shell`: commands from the keyboard, or from a file, one a line. */
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import type { Command } from "commander";
import { Failure, type Reply } from "../../../core/reply.ts";
import { plural } from "../../../core/text/plural.ts";
import { splitLine } from "../../../core/text/split-line.ts";
import { TextError } from "../../../core/text/text.ts";
import type { Address } from "../../../core/world.ts";
import { formatAddress } from "../../../server/options/notation.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, messageOf, usage } from "../../shared/failure.ts";
import { ADDRESS_OPTION, addHelp } from "../../shared/help.ts";
import { textPieces } from "../../shared/input/text-stream.ts";
import { connectFirst, respAddresses } from "../../shared/remote/resp-client.ts";
import type { RespConnection } from "../../shared/remote/resp-connection.ts";
import { formatReply } from "../../shared/resp/format-reply.ts";
import { printable } from "../../shared/text/printable.ts";

export function defineShell(shell: Command, context: CliContext): void {
  shell
    .option(...ADDRESS_OPTION)
    .action((flags: { address?: string }) => runShell(respAddresses(flags.address, context.env), context));
  addHelp(
    shell,
    [
      ["kvorum shell", ""],
      ["kvorum shell --address 10.0.0.5:7410", ""],
      ["kvorum shell < commands.txt", "stops with exit code 1 if any of them failed"],
    ],
    'Arguments with spaces go in quotes: set greeting "hello world". Leave with exit or Ctrl-D.',
  );
}

interface Session {
  connection: RespConnection;
  /** Whether another database than 0 was ever asked for. */
  hasSelected: boolean;
  /** The connection was replaced since, and no SELECT has followed. */
  mustSelect: boolean;
}

async function runShell(addresses: readonly Address[], context: CliContext): Promise<void> {
  const interactive = context.stdin.isTTY === true && context.stdout.isTTY;
  const session: Session = {
    connection: await connectFirst(addresses),
    hasSelected: false,
    mustSelect: false,
  };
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

  let failures = 0;
  prompt();
  try {
    for await (const line of interactive ? lines : pipedLines(context.stdin)) {
      const verdict = await runLine(line, session, addresses, context);
      if (verdict === "leave") break;
      if (verdict === "failed") failures++;
      prompt();
    }
  } finally {
    lines.close();
    session.connection.close();
  }
  if (!interactive && failures > 0) {
    throw new CliError(`${plural(failures, "command")} failed`, "Their replies above say why.");
  }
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
  session: Session,
  addresses: readonly Address[],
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
    const reply = await send(first, args, session, addresses);
    const text = formatReply(reply);
    context.stdout.write(`${reply instanceof Failure ? context.style.red(text) : text}\n`);
    return reply instanceof Failure ? "failed" : "done";
  } catch (error) {
    context.stdout.write(`${context.style.red(`(error) ${printable(messageOf(error))}`)}\n`);
    return "failed";
  }
}

/** A new connection is in database 0, where commands that were meant for another one must not run. */
async function send(
  name: string,
  args: readonly Uint8Array[],
  session: Session,
  addresses: readonly Address[],
): Promise<Reply> {
  session.hasSelected ||= name === "select" && Buffer.from(args[1] ?? []).toString() !== "0";
  if (!session.connection.open) {
    session.connection = await connectFirst(addresses);
    session.mustSelect = session.hasSelected;
  }
  if (session.mustSelect && name !== "select")
    return new Failure("ERR The connection was lost, and with it the database. Send SELECT again.");
  const reply = await session.connection.call(args);
  if (!(reply instanceof Failure)) session.mustSelect = false;
  return reply;
}

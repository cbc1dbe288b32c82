/** `kvorum exec`, `get`, `set`, `del`: one command over RESP. */
import { buffer } from "node:stream/consumers";
import type { Command } from "commander";
import { Failure, type Reply } from "../../../core/reply.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, usage } from "../../shared/failure.ts";
import { ADDRESS_OPTION, addHelp } from "../../shared/help.ts";
import { connectFirst, respAddresses } from "../../shared/remote/resp-client.ts";
import { formatReply, rawReply } from "../../shared/resp/format-reply.ts";
import { errorOfReply } from "../../shared/resp/reply-error.ts";

interface ExecFlags {
  readonly address?: string;
  readonly raw?: true;
  readonly stdin?: true;
}

const RAW: [string, string] = ["--raw", "print the exact bytes, on a terminal too (always done in a pipe)"];
const STDIN: [string, string] = ["--stdin", "the last argument is read from standard input"];

export function defineExec(exec: Command, context: CliContext): void {
  exec
    .option(...ADDRESS_OPTION)
    .option(...RAW)
    .option(...STDIN)
    // What follows the command belongs to it, also when it starts with a dash.
    .passThroughOptions()
    .action(async (name: string, args: string[], flags: ExecFlags) => {
      await run([name, ...args], flags, context);
    });
  addHelp(
    exec,
    [
      ["kvorum exec set greeting hello EX 60", ""],
      ["kvorum exec hgetall user:1", ""],
      ["kvorum exec --stdin set picture < picture.png", ""],
    ],
    "Flags go before the command. The exit code is 1 when the reply is an error.",
  );
}

export function defineGet(get: Command, context: CliContext): void {
  get
    .option(...ADDRESS_OPTION)
    .option(...RAW)
    .action(async (key: string, flags: ExecFlags) => {
      await run(["get", key], flags, context);
    });
  addHelp(get, [
    ["kvorum get greeting", ""],
    ["kvorum get picture > picture.png", "the bytes as they are, and a newline"],
  ]);
}

export function defineSet(set: Command, context: CliContext): void {
  acceptLateFlags(set);
  set
    .option(...ADDRESS_OPTION)
    .option("--stdin", "the value is read from standard input")
    .passThroughOptions()
    .action(async (key: string, value: string | undefined, rest: string[], flags: ExecFlags) => {
      const reply = await run(["set", key, ...(value === undefined ? [] : [value]), ...rest], flags, context);
      const has = (option: string): boolean => rest.some((word) => word.toLowerCase() === option);
      // With GET, the reply is the former value.
      const existed = reply !== null;
      if (has("get") ? has(existed ? "nx" : "xx") : reply === null)
        throw new CliError(
          "the key was not set, as the condition does not hold",
          "Where that is no failure, use `kvorum exec set`.",
        );
    });
  addHelp(
    set,
    [
      ["kvorum set greeting hello", ""],
      ["kvorum set lock me NX EX 10", ""],
      ["kvorum set --stdin picture < picture.png", ""],
    ],
    "Options of SET, such as NX or EX 60, follow the value. The exit code is 1 if NX or XX prevents the write.",
  );
}

export function defineDel(del: Command, context: CliContext): void {
  del.option(...ADDRESS_OPTION).action(async (keys: string[], flags: ExecFlags) => {
    await run(["del", ...keys], flags, context);
  });
  addHelp(del, [["kvorum del greeting lock", "prints how many there were"]]);
}

async function run(words: readonly string[], flags: ExecFlags, context: CliContext): Promise<Reply> {
  const unreadable = words.find((word) => word.includes("\ufffd"));
  if (unreadable !== undefined)
    throw usage(
      `"${unreadable}" has letters that are not UTF-8, and would be stored as others`,
      "Set the terminal to UTF-8, or hand the bytes over with --stdin.",
    );
  const args: Uint8Array[] = words.map((word) => Buffer.from(word));
  if (flags.stdin === true) args.push(await buffer(context.stdin));
  const connection = await connectFirst(respAddresses(flags.address, context.env));
  try {
    const reply = await connection.call(args);
    if (reply instanceof Failure) throw errorOfReply(reply.message);
    if (context.stdout.isTTY && flags.raw !== true) context.stdout.write(`${formatReply(reply)}\n`);
    else context.stdout.write(Buffer.concat([rawReply(reply), Buffer.from("\n")]));
    return reply;
  } finally {
    connection.close();
  }
}

/** A key or a value may begin with a dash. No option of SET does, so behind the value flags count again. */
function acceptLateFlags(set: Command): void {
  const parse = set.parseOptions.bind(set);
  set.parseOptions = (args) => {
    const { operands, unknown } = parse(args);
    const afterValue = set.getOptionValue("stdin") === true ? 1 : 2;
    for (let at = afterValue; at < operands.length && !args.includes("--"); at++) {
      if (!/^-(a$|-[a-z])/.test(operands[at]!)) continue;
      const rest = parse(operands.splice(at));
      operands.push(...rest.operands);
      unknown.push(...rest.unknown);
    }
    return { operands, unknown };
  };
}

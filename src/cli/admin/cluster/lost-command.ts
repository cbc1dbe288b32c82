/**
 * `kvorum lost`: shows writes that only a primary acknowledged and that were lost with it, as commands that
 * can be rerun.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { plural } from "../../../core/text/plural.ts";
import type { Done } from "../../../core/world.ts";
import type { LostWrite } from "../../../node/replicas/log/lost-writes.ts";
import { lostFilesIn } from "../../../server/diagnostics/lost-folder.ts";
import type { ListedLostFile } from "../../../server/http/admin/lost-writes.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, EXIT, messageOf, usage } from "../../shared/failure.ts";
import { addHelp, type ReportFlags, selector, URL_OPTION } from "../../shared/help.ts";
import { typedPath } from "../../shared/input/text-file.ts";
import {
  fetchLostFiles,
  fetchLostWrites,
  nodeUrls,
  reachNode,
  settleLost,
  urlOfHost,
} from "../../shared/remote/http-client.ts";
import { quote } from "../../shared/resp/format-reply.ts";

interface LostFlags extends ReportFlags {
  readonly data?: string;
  readonly done?: true;
}

/** A node, or its data directory. */
interface LostFiles {
  readonly name: string;
  list(): Promise<readonly ListedLostFile[]>;
  /** One JSON object a line. */
  read(file: string): Promise<string>;
  settle(file: string): Promise<void>;
}

export function defineLost(lost: Command, context: CliContext): void {
  lost
    .option(...URL_OPTION)
    .addOption(selector("--data <folder>", "look into the data directory of a node, which need not run"))
    .option("--json", "print one JSON object for each write")
    .option(
      "--done",
      "say that what is printed is dealt with: it is not shown again, and stays in the folder lost/done",
    )
    .action(async (flags: LostFlags) => {
      context.stdout.holdsData?.("text");
      if (flags.data !== undefined && flags.url !== undefined)
        throw usage("--data and --url exclude each other", "Name a folder or a node.");
      const sources = flags.data === undefined ? await nodesOf(flags, context) : [folder(flags.data)];
      const silent: string[] = [];
      let files = 0;
      for (const source of sources) {
        try {
          files += await show(source, flags, context);
        } catch (error) {
          if (error instanceof CliError) throw error;
          silent.push(`${source.name} (${messageOf(error)})`);
        }
      }
      if (files === 0 && silent.length === 0 && flags.json !== true)
        context.stdout.write("# no lost writes are kept\n");
      if (silent.length > 0)
        throw new CliError(
          `not everybody could be asked: ${silent.join(", ")}`,
          "Ask again when they run, or look into their data directories with --data.",
          EXIT.unreachable,
        );
    });
  addHelp(
    lost,
    [
      ["kvorum lost", "what any node of the cluster keeps"],
      ["kvorum lost --data /var/lib/kvorum", "what a node keeps that does not run"],
      ["kvorum lost --done > again.txt", "to look through, and to do again with `kvorum shell < again.txt`"],
      ["kvorum lost --json | jq 'select(.keyspace == \"carts\")'", "for scripts"],
    ],
    "Only primary and active keyspaces can lose acknowledged writes, and only those that did not wait for enough replicas.",
  );
}

async function nodesOf(flags: LostFlags, context: CliContext): Promise<readonly LostFiles[]> {
  const { url, status } = await reachNode(nodeUrls(flags.url, context.env));
  return status.nodes.map(({ id, name, http }) => {
    // Behind forwarded ports, a node's advertised address is wrong.
    const at = id === status.id ? url : urlOfHost(http);
    return {
      name,
      list: () => fetchLostFiles(at),
      read: (file) => fetchLostWrites(at, file),
      settle: (file) => settleLost(at, file),
    };
  });
}

function folder(data: string): LostFiles {
  const path = typedPath(data);
  if (!existsSync(join(path, "identity.json")) && !existsSync(join(path, "lost")))
    throw usage(
      `${path} is not the data directory of a node`,
      "It is the folder with the file identity.json.",
    );
  const files = lostFilesIn(path);
  return {
    name: path,
    list: async () =>
      (await asked(files.list.bind(files)))!.map((each) => ({ ...each, keyspace: null, shard: null })),
    read: async (file) =>
      Buffer.from((await asked<Uint8Array>((done) => files.read(file, done)))!).toString(),
    settle: (file) => asked<void>((done) => files.settle(file, done)),
  };
}

const asked = <T>(ask: (done: Done<T>) => void): Promise<T | undefined> =>
  new Promise((resolve, reject) => ask((error, value) => (error === null ? resolve(value) : reject(error))));

/** Prints the files, marking each once it is printed. Returns their number. */
async function show(source: LostFiles, { json, done }: LostFlags, { stdout }: CliContext): Promise<number> {
  const files = await source.list();
  for (const { file, group, keyspace, shard } of files) {
    const writes = (await source.read(file))
      .split("\n")
      .filter((line) => line !== "")
      .map((line) => JSON.parse(line) as LostWrite);
    if (json === true) {
      for (const write of writes)
        stdout.write(`${JSON.stringify({ node: source.name, file, group, keyspace, ...write })}\n`);
    } else {
      const title = keyspace === null ? `group ${group}` : `${keyspace}/${shard}`;
      stdout.write(
        `# ${source.name}: ${plural(writes.length, "write")} to ${title}, lost/${file}\n${commandsOf(writes)}`,
      );
    }
    await stdout.drained?.();
    if (done === true) await source.settle(file);
  }
  return files.length;
}

/** Formats writes as input for `kvorum shell`, each below the time at which it was accepted. */
function commandsOf(writes: readonly LostWrite[]): string {
  let last = "";
  const commands = writes
    .map(({ at, command }) => {
      const time = at === last ? "" : `# ${at}\n`;
      last = at;
      return `${time}${command.map(typed).join(" ")}\n`;
    })
    .join("");
  // The writes of one file are those of one shard.
  const database = writes[0]?.database;
  return database === undefined ? commands : `select ${database}\n${commands}select 0\n`;
}

/** Exactly the same bytes for the shell, and readable where they are text. */
function typed(word: LostWrite["command"][number]): string {
  if (typeof word !== "string") return quote(Buffer.from(word.base64, "base64"));
  if (/^[\w.:{}@/+=,-]+$/.test(word)) return word;
  return /[\p{C}\p{Zl}\p{Zp}]/u.test(word) ? quote(Buffer.from(word)) : `"${word.replace(/["\\]/g, "\\$&")}"`;
}

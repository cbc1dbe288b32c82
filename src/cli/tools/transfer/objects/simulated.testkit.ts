/** The export and import of objects on a simulated cluster, through the RESP endpoints of its nodes. */
import { setTimeout as sleep } from "node:timers/promises";
import { vi } from "vitest";
import type { Keyspaces } from "../../../../client/connect.ts";
import { getOrInsert } from "../../../../core/algorithms/maps.ts";
import type { Reply } from "../../../../core/reply.ts";
import { SILENT } from "../../../../core/silent-logger.ts";
import { simulate, type SimulateOptions, type Simulation } from "../../../../entries/testing.ts";
import { RespServer } from "../../../../server/resp/server.ts";
import { ReplyWriter } from "../../../../server/resp/writer.ts";
import { Security } from "../../../../server/security/security.ts";
import { SimulatedCluster } from "../../../../sim/simulated-cluster.ts";
import type { CliContext } from "../../../shared/context.ts";
import { CliError } from "../../../shared/failure.ts";
import type { RespConnection, Words } from "../../../shared/remote/resp-connection.ts";
import { ReplyParser } from "../../../shared/resp/reply-parser.ts";
import type { LineFile } from "../items.ts";
import { PipelineSender } from "../link.ts";
import { scan } from "../reading.ts";
import { TransferReport } from "../report.ts";
import type { Server } from "../server.ts";
import type { Choices } from "../transfer.ts";
import { matcherOf } from "./address.ts";
import { ObjectExport } from "./export.ts";
import { ObjectImport } from "./import.ts";

export interface Commands {
  exported(this: void, match: string): Promise<string>;
  /** Replaces by default, and returns what the command says. `meanwhile` runs between its check and its writes. */
  imported(
    this: void,
    text: string,
    choices?: Partial<Choices>,
    meanwhile?: () => Promise<unknown>,
  ): Promise<string>;
}

const endpoints = new WeakMap<object, RespServer>();

/** In RESP2, a map arrives as an array. */
function asReceived(replies: readonly Reply[]): Reply {
  const [writer, parser] = [new ReplyWriter(), new ReplyParser()];
  writer.write(replies, 2);
  for (const bytes of writer.take()) parser.push(bytes);
  return parser.next()!;
}

/** To any node. It breaks with that node, and after each pipeline with the probability `loss`. */
function connectionTo({ hosts }: SimulatedCluster, loss: number): RespConnection {
  const host = hosts[Math.floor(Math.random() * hosts.length)]!;
  const { node, clock } = host;
  if (!node?.ready) throw new Error("the node is down");
  const endpoint = getOrInsert(endpoints, node, () => {
    const security = new Security({ node, log: SILENT, trustNetwork: true });
    const server = new RespServer({ node, host: "", port: 0, log: SILENT, security });
    server.scheduleFlush = (client) => clock!.defer(() => client.flush());
    return server;
  });
  const connection = {
    open: true,
    close: () => void (connection.open = false),
    async callAll(pipeline: readonly Words[]) {
      const commands = pipeline.map((words) =>
        words.map((word) => (word instanceof Uint8Array ? word : Buffer.from(String(word), "latin1"))),
      );
      const client = {
        commands,
        principal: null,
        address: "127.0.0.1",
        signal: new AbortController().signal,
      };
      const answer = host.node === node ? endpoint.run(client) : undefined;
      let replies: readonly Reply[] | undefined;
      // Promises go on only in a turn of the application, which each timer begins.
      while (replies === undefined && host.node === node)
        replies = await Promise.race([answer, sleep(5, undefined)]);
      if (replies !== undefined && Math.random() >= loss) return asReceived(replies);
      connection.close();
      throw new Error("the connection is lost");
    },
  };
  return connection as unknown as RespConnection;
}

const fileOf = (text: string): LineFile => ({
  async *lines() {
    yield text.split("\n").map((line, at) => [at + 1, line] as const);
  },
  bytesRead: () => ({ done: 0, total: 1, unit: "byte" }),
  refusal: (line, problem, advice = "") => new CliError(`line ${line}: ${problem}`, advice),
});

function commandsOn(cluster: SimulatedCluster, loss: number): Commands {
  const keyspaces = new Map(
    cluster.hosts.flatMap(({ node }) => node?.keyspaces() ?? []).map((each) => [each.name, each]),
  );
  function start() {
    const said: string[] = [];
    const context = {
      stderr: { write: (text: string) => void said.push(text) },
      env: {},
    } as unknown as CliContext;
    const report = new TransferReport(context, new AbortController().signal, false);
    const link = new PipelineSender("Kvorum", async () => connectionTo(cluster, loss), report);
    const server: Server = {
      link,
      keyspaces,
      version: 700,
      fieldsExpire: true,
      identity: "",
      db: 0,
      databases: [0],
    };
    return { said, report, server };
  }
  return {
    async exported(match) {
      const { report, server } = start();
      const keys = new Set<string>();
      for await (const page of scan(server, "*"))
        for (const key of page.filter(matcherOf(match))) keys.add(key);
      const objects = new ObjectExport(server, (key) => key, report);
      const lastLines = await objects.begin(async function* () {
        yield [...keys];
      });
      let text = "";
      for await (const lines of objects.take([...keys], () => undefined)) text += lines;
      text += (await lastLines()).join("");
      report.clear();
      return text;
    },
    async imported(text, choices, meanwhile) {
      const { said, report, server } = start();
      const usual = {
        prefix: "",
        selects: () => true,
        skipUnsupported: false,
        functions: false,
        asWritten: false,
      };
      const objects = new ObjectImport(
        fileOf(text),
        server,
        { ...usual, existing: "replace", ...choices },
        report,
      );
      try {
        await objects.check();
        await meanwhile?.();
        await objects.copy();
        return `ok ${objects.summary("written")}\n${said.join("")}`;
      } catch (error) {
        if (!(error instanceof CliError)) throw error;
        return `refused ${error.message}\n${said.join("")}${error.advice}`;
      } finally {
        report.clear();
      }
    },
  };
}

export async function simulateTransfers<const K extends Keyspaces>(
  options: SimulateOptions<K>,
  story: (simulation: Simulation<K> & Commands) => Promise<void>,
): Promise<void> {
  const starts = vi.spyOn(SimulatedCluster.prototype, "start");
  const loss = options.faults?.length === 0 ? 0 : 0.1;
  await simulate(options, (simulation) =>
    story({ ...simulation, ...commandsOn(starts.mock.contexts.at(-1) as SimulatedCluster, loss) }),
  ).finally(() => starts.mockRestore());
}

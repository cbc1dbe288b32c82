/** `kvorum playground`: serves the playground's page, or writes it for a static host. */
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { gunzipSync } from "node:zlib";
import { type Command, Option } from "commander";
import { parseNumber } from "../../../core/text/quantities.ts";
import { PLAYGROUND_HEADERS, readPlayground } from "../../../server/http/console/files.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, codeOf, EXIT, messageOf, usage } from "../../shared/failure.ts";
import { addHelp } from "../../shared/help.ts";
import { okLine } from "../../shared/text/output.ts";

/** Only a page with this title is overwritten. */
const SIGNATURE = "<title>Kvorum playground</title>";

interface Flags {
  readonly port: string;
  readonly out?: string;
}

export function definePlayground(playground: Command, context: CliContext): void {
  playground
    .option("--port <port>", "on 127.0.0.1; 0 takes any free one", "7400")
    .addOption(new Option("--out <path>", "write index.html into this directory instead").conflicts("port"))
    .action(({ port, out }: Flags) =>
      out === undefined ? serve(portOf(port), context) : write(out, context),
    );
  addHelp(playground, [
    ["kvorum playground", "serve it until Ctrl-C; no cluster is needed"],
    ["kvorum playground --out site", "one file, for any static host or to open from disk"],
  ]);
}

function portOf(text: string): number {
  const port = parseNumber(text);
  if (port !== null && Number.isInteger(port) && port >= 0 && port <= 65_535) return port;
  throw usage(`--port: "${text}" is not a port`, "Give a whole number up to 65535, or 0 for any free port.");
}

async function serve(port: number, context: CliContext): Promise<void> {
  const body = gunzipSync(await readPlayground());
  const server = createServer(({ method, url = "/" }, response) => {
    if (method !== "GET" && method !== "HEAD") response.writeHead(405, { allow: "GET, HEAD" }).end();
    else if (url.split("?")[0] === "/") response.writeHead(200, PLAYGROUND_HEADERS).end(body);
    else response.writeHead(404, { "content-type": "text/plain" }).end("The playground is at /\n");
  });
  try {
    await once(server.listen(port, "127.0.0.1"), "listening");
  } catch (error) {
    throw new CliError(messageOf(error), "Choose another port with --port.", EXIT.failed, error);
  }
  const unlisten = context.onSignal(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  context.stdout.write(`playground on ${url}  ${context.style.dim("(Ctrl-C stops it)")}\n`);
  await once(server, "close");
  unlisten();
}

async function write(directory: string, context: CliContext): Promise<void> {
  const file = resolve(directory, "index.html");
  const body = gunzipSync(await readPlayground());
  try {
    await mkdir(resolve(directory), { recursive: true });
    if (existsSync(file) && !(await readFile(file)).includes(SIGNATURE))
      throw new Error(`${file} exists and is not a playground`);
    await writeFile(file, body).catch(async (error: unknown) => {
      // The next run would not recognise a part of the page as a playground.
      if (codeOf(error) === "ENOSPC" || codeOf(error) === "EDQUOT") await rm(file, { force: true });
      throw error;
    });
  } catch (error) {
    throw new CliError(messageOf(error), "Choose another directory with --out.", EXIT.failed, error);
  }
  context.stdout.write(okLine(context.style, pathToFileURL(file).href));
}

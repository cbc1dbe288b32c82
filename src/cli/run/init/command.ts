/** `kvorum init`: writes a small application to start from. */
import { appendFileSync, cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import type { Command } from "commander";
import type { CliContext } from "../../shared/context.ts";
import { CliError, EXIT, messageOf, usage } from "../../shared/failure.ts";
import { addHelp } from "../../shared/help.ts";
import { okLine, warningLine } from "../../shared/text/output.ts";
import {
  copyOwnClient,
  copyOwnPackage,
  fetchPackage,
  INSTALLED,
  type Manifest,
  OWN,
  readManifest,
  vendor,
  writeManifest,
} from "./packages.ts";

export function defineInit(init: Command, context: CliContext): void {
  init
    .option(
      "--kvorum <source>",
      "where npm gets Kvorum: a tarball or a git URL (default: a copy of this one)",
    )
    .option("--next", "a project of Next.js, in place of Vite and Express")
    .action(
      async (
        directory: string | undefined,
        { kvorum, next }: { readonly kvorum?: string; readonly next?: true },
      ) => {
        const folder = resolve(directory ?? ".");
        const source = kvorum !== undefined && existsSync(kvorum) ? `file:${resolve(kvorum)}` : kvorum;
        const project = { folder, before: prepare(folder), starter: next ? NEXT : "starter" };
        const scratch = mkdtempSync(join(tmpdir(), "kvorum-init-"));
        try {
          writeProject(project, await packagesFor(project, source, scratch, context));
        } finally {
          rmSync(scratch, { recursive: true });
        }
        const cd =
          folder === resolve() ? "" : `  cd ${/\s/.test(directory!) ? `"${directory}"` : directory}\n`;
        context.stdout.write(okLine(context.style, `wrote a project to ${folder}`));
        // The package manager that runs this command. npm may fail on a `node_modules` of another.
        const manager = /^(pnpm|yarn|bun)\//.exec(context.env["npm_config_user_agent"] ?? "")?.[1] ?? "npm";
        context.stdout.write(`\nTo run it:\n${cd}  ${manager} install\n  ${manager} run dev\n`);
      },
    );
  addHelp(init, [
    ["kvorum init my-app", "in a new folder"],
    ["kvorum init my-app --next", "with Next.js"],
    ["kvorum init", "in this folder, which has at most a package.json and its packages"],
  ]);
}

interface Project {
  readonly folder: string;
  readonly before: Manifest;
  readonly starter: string;
}

interface Packages {
  readonly dependencies: Record<string, string | undefined>;
  readonly devDependencies: Record<string, string | undefined>;
}

/** What a folder has after `git init`, `npm init` and the installation of Kvorum. */
const PRELIMINARY =
  /^(\..*|package(-lock)?\.json|node_modules|vendor|.*\.(tgz|md)|.*lock(b|\.yaml)?|pnpm-.*|LICENSE)$/;
const CLIENT = "kvorum-client";
const NEXT = "starter/next";
/** What the project of Next.js has from the other, and where if its path differs. */
const SHARED: readonly (readonly [string, string?])[] = [
  ["server/poll.ts"],
  ["server/poll.test.ts"],
  ["server/app.ts"],
  ["server/cluster.ts"],
  ["keyspaces.mjs"],
  ["release.ts"],
  ["page/style.css", "app/style.css"],
];
const ADVICE = "Name a new folder: kvorum init my-app";

/** Returns what the folder's package.json has so far. Throws if there is a project already. */
function prepare(folder: string): Manifest {
  try {
    mkdirSync(folder, { recursive: true });
    const other = readdirSync(folder).find((name) => !PRELIMINARY.test(name));
    if (other !== undefined) throw new Error(`it has ${other} already`);
    return existsSync(join(folder, "package.json")) ? readManifest(folder) : {};
  } catch (error) {
    throw usage(`cannot start a project in ${folder}: ${messageOf(error)}`, ADVICE);
  }
}

/**
 * `source` says where npm gets Kvorum. Default: where the folder has it from, or else a copy of this one. The client
 * is that of the same Kvorum, since different builds do not work together. No source is refused: it may be meant for
 * another package manager, or for later.
 */
async function packagesFor(
  { folder, before }: Project,
  source: string | undefined,
  scratch: string,
  { stderr }: CliContext,
): Promise<Packages> {
  const known = { ...before.devDependencies, ...before.dependencies };
  const named = source ?? known["kvorum"];
  const both = (kvorum: string, client: string): Packages => ({
    dependencies: { [CLIENT]: client, kvorum: undefined },
    devDependencies: { [CLIENT]: undefined, kvorum },
  });
  const clientOf = (root: string): Promise<string> => vendor(join(root, "dist"), folder, scratch);
  try {
    if (named === undefined)
      return both(await vendor(copyOwnPackage(scratch), folder, scratch), await clientOf(OWN));
    const installed = join(folder, INSTALLED);
    const root =
      source === undefined && existsSync(installed) ? installed : await fetchPackage(named, folder, scratch);
    return both(named, await clientOf(root));
  } catch (error) {
    if (named === undefined) {
      const advice = "Name Kvorum's tarball or git URL with --kvorum.";
      throw new CliError(
        `cannot pack Kvorum for the project: ${messageOf(error)}`,
        advice,
        EXIT.failed,
        error,
      );
    }
    const advice = `If the builds differ, install the file that "npm pack ./${INSTALLED}/dist" writes.`;
    stderr.write(warningLine(`${CLIENT} is not taken from ${named}. ${advice}\n${messageOf(error).trim()}`));
    return both(named, known[CLIENT] ?? copyOwnClient(folder));
  }
}

function writeProject(
  { folder, before, starter: path }: Project,
  { dependencies, devDependencies }: Packages,
): void {
  const [starter, isNext] = [readManifest(join(OWN, path)), path === NEXT];
  const copy = (from: string, to: string): void =>
    cpSync(join(OWN, from), join(folder, to), {
      recursive: true,
      force: false,
      filter: (file) => isNext || file !== join(OWN, NEXT),
    });
  copy(path, ".");
  if (isNext)
    for (const [from, to = from] of SHARED)
      if (existsSync(join(OWN, "starter", from))) copy(`starter/${from}`, to);
  const manifest = {
    name:
      basename(folder)
        .toLowerCase()
        .match(/[a-z\d]+/g)
        ?.join("-") ?? "app",
    ...before,
    ...starter,
    scripts: { ...before.scripts, ...starter.scripts },
    dependencies: { ...starter.dependencies, ...before.dependencies, ...dependencies },
    devDependencies: { ...starter.devDependencies, ...before.devDependencies, ...devDependencies },
  };
  writeManifest(folder, manifest);
  // npm leaves a file of this name out of packages.
  const ignored = join(folder, ".gitignore");
  appendFileSync(
    ignored,
    `${existsSync(ignored) ? "\n" : ""}node_modules\n${isNext ? ".next\nnext-env.d.ts" : "dist"}\n.kvorum\n`,
  );
}

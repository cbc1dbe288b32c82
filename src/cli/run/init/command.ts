/** `kvorum init`: writes a small application to start from. */
import { exec } from "node:child_process";
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type { Command } from "commander";
import type { CliContext } from "../../shared/context.ts";
import { CliError, EXIT, messageOf, usage } from "../../shared/failure.ts";
import { addHelp } from "../../shared/help.ts";
import { okLine } from "../../shared/text/output.ts";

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
        await writeProject(folder, next === true, source);
        const cd =
          folder === resolve() ? "" : `  cd ${/\s/.test(directory!) ? `"${directory}"` : directory}\n`;
        context.stdout.write(okLine(context.style, `wrote a project to ${folder}`));
        context.stdout.write(`\nTo run it:\n${cd}  npm install\n  npm run dev\n`);
      },
    );
  addHelp(init, [
    ["kvorum init my-app", "in a new folder"],
    ["kvorum init my-app --next", "with Next.js"],
    ["kvorum init", "in this folder, which has at most a package.json and its packages"],
  ]);
}

type Manifest = Partial<Record<"scripts" | "dependencies" | "devDependencies", Record<string, string>>>;

/** What a folder has after `git init`, `npm init` and the installation of Kvorum. */
const PRELIMINARY = /^(\..*|package(-lock)?\.json|node_modules|.*\.(tgz|md)|.*lock(\.yaml)?|LICENSE)$/;
const CLIENT = "kvorum-client";
const INSTALLED_CLIENT = "node_modules/kvorum/dist";
const NEXT = "starter/next";
/** What the project of Next.js has from the other, and where if its path differs. */
const SHARED: readonly (readonly [string, string?])[] = [
  ["server/poll.ts"],
  ["server/poll.test.ts"],
  ["server/app.ts"],
  ["server/cluster.ts"],
  ["keyspaces.mjs"],
  ["page/style.css", "app/style.css"],
];
const ADVICE = "Name a new folder: kvorum init my-app";

const readManifest = (folder: string): Manifest => ({
  ...(JSON.parse(readFileSync(join(folder, "package.json"), "utf8")) as Manifest),
});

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
 * Writes a new project from the package's folder `starter`. `source` says where npm gets Kvorum. Default:
 * where the folder has it from, or else a copy of this one. Unless the folder has a client, it gets that of the
 * same Kvorum, since different builds do not work together.
 */
async function writeProject(folder: string, isNext: boolean, source?: string): Promise<void> {
  const starter = readManifest(ownPath(isNext ? NEXT : "starter"));
  const before = prepare(folder);
  const known = { ...before.devDependencies, ...before.dependencies };
  const vendor = async (name: string, pack: (target: string) => Promise<string>): Promise<string> => {
    try {
      mkdirSync(join(folder, "vendor"), { recursive: true });
      return `file:vendor/${await pack(join(folder, "vendor"))}`;
    } catch (error) {
      rmSync(join(folder, "vendor"), { recursive: true, force: true });
      const advice = `This needs npm, and Kvorum 0.6 or later. Or install ${name} in the folder first.`;
      throw new CliError(
        `cannot pack ${name} for the project: ${messageOf(error)}`,
        advice,
        EXIT.failed,
        error,
      );
    }
  };
  const named = source ?? known["kvorum"];
  const installed = join(folder, INSTALLED_CLIENT);
  const packClient = (target: string): Promise<string> => {
    if (named === undefined) return npmPack(ownPath("dist"), target);
    if (source === undefined && existsSync(installed)) return npmPack(installed, target);
    return packClientOf(
      named.replace(/(?<=^file:).*/, (path) => resolve(folder, path)),
      target,
    );
  };
  const kvorum = named ?? (await vendor("kvorum", packOwnPackage));
  const client = known[CLIENT] ?? (await vendor(CLIENT, packClient));
  const copy = (from: string, to: string): void =>
    cpSync(ownPath(from), join(folder, to), {
      recursive: true,
      force: false,
      filter: (path) => isNext || path !== ownPath(NEXT),
    });
  copy(isNext ? NEXT : "starter", ".");
  if (isNext) for (const [from, to = from] of SHARED) copy(`starter/${from}`, to);
  const manifest = {
    name:
      basename(folder)
        .toLowerCase()
        .match(/[a-z\d]+/g)
        ?.join("-") ?? "app",
    ...before,
    ...starter,
    scripts: { ...before.scripts, ...starter.scripts },
    dependencies: { ...starter.dependencies, ...before.dependencies, [CLIENT]: client, kvorum: undefined },
    devDependencies: { ...starter.devDependencies, ...before.devDependencies, [CLIENT]: undefined, kvorum },
  };
  writeFileSync(join(folder, "package.json"), `${JSON.stringify(manifest, null, 2)}\n`);
  // npm leaves a file of this name out of packages.
  const ignored = join(folder, ".gitignore");
  appendFileSync(
    ignored,
    `${existsSync(ignored) ? "\n" : ""}node_modules\n${isNext ? ".next\nnext-env.d.ts" : "dist"}\n.kvorum\n`,
  );
}

// The package that this command belongs to. No registry has it, so a new project gets a copy.

const ownPath = (path: string): string => fileURLToPath(new URL(`../../../../${path}`, import.meta.url));

const npm = (command: string, cwd: string, env?: NodeJS.ProcessEnv) =>
  promisify(exec)(`npm ${command} --prefix=. --loglevel=error --no-update-notifier`, {
    cwd,
    env: { ...process.env, ...env },
  });

/** Packs `cwd` into the folder `target`, and returns the file's name. A variable needs no quotes for the shell. */
const npmPack = async (cwd: string, target: string): Promise<string> =>
  (await npm("pack --no-json", cwd, { npm_config_pack_destination: target })).stdout.trim();

async function inTemporaryPackage(
  manifest: object,
  use: (folder: string) => Promise<string>,
): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), "kvorum-init-"));
  try {
    writeFileSync(join(folder, "package.json"), JSON.stringify(manifest, null, 2));
    return await use(folder);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

const packClientOf = (kvorum: string, target: string): Promise<string> =>
  inTemporaryPackage({ dependencies: { kvorum } }, async (folder) => {
    await npm("install --no-audit", folder);
    return npmPack(join(folder, INSTALLED_CLIENT), target);
  });

function packOwnPackage(target: string): Promise<string> {
  const manifest = JSON.parse(readFileSync(ownPath("package.json"), "utf8")) as { files: string[] };
  // npm runs `prepare` even with --ignore-scripts, and an installed package lacks what that needs.
  return inTemporaryPackage({ ...manifest, scripts: undefined, workspaces: undefined }, (copy) => {
    for (const path of manifest.files)
      if (existsSync(ownPath(path))) cpSync(ownPath(path), join(copy, path), { recursive: true });
    return npmPack(copy, target);
  });
}

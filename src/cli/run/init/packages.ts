/** Finds and packs Kvorum's two packages. No registry has them, so a new project gets copies. */
import { exec } from "node:child_process";
import { cpSync, existsSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { readTextFile } from "../../shared/input/text-file.ts";

/** The package that this command belongs to. */
export const OWN = fileURLToPath(new URL("../../../../", import.meta.url));
export const INSTALLED = "node_modules/kvorum";

export type Manifest = Partial<
  Record<"scripts" | "dependencies" | "devDependencies", Record<string, string>> & { files: string[] }
>;

export const readManifest = (folder: string): Manifest => ({
  ...(JSON.parse(readTextFile(join(folder, "package.json"))) as Manifest),
});

export const writeManifest = (folder: string, manifest: object): void =>
  writeFileSync(join(folder, "package.json"), `${JSON.stringify(manifest, null, 2)}\n`);

const npm = (command: string, cwd: string, env?: NodeJS.ProcessEnv) =>
  promisify(exec)(`npm ${command} --prefix=. --loglevel=error --no-update-notifier`, {
    cwd,
    env: { ...process.env, ...env },
  });

/** Installs in `scratch` the Kvorum that `source` means in the package.json of `project`, and returns its folder. */
export async function fetchPackage(source: string, project: string, scratch: string): Promise<string> {
  const path = resolve(project, source.replace(/^(file|link):/, ""));
  writeManifest(scratch, { dependencies: { kvorum: existsSync(path) ? `file:${path}` : source } });
  await npm("install --no-audit", scratch);
  return join(scratch, INSTALLED);
}

/** Copies the files that a package ships. */
function copyPackage(from: string, to: string): string {
  const manifest = readManifest(from);
  for (const path of manifest.files!)
    if (existsSync(join(from, path))) cpSync(join(from, path), join(to, path), { recursive: true });
  // npm runs `prepare` even with --ignore-scripts, and an installed package lacks what that needs.
  writeManifest(to, { ...manifest, scripts: undefined, workspaces: undefined });
  return to;
}

export const copyOwnPackage = (scratch: string): string => copyPackage(OWN, scratch);

/** Like `vendor`, but as a folder, which needs no npm. */
export function copyOwnClient(project: string): string {
  copyPackage(join(OWN, "dist"), join(project, "vendor/kvorum-client"));
  return "file:vendor/kvorum-client";
}

/**
 * Packs `folder` into the project's `vendor`, and returns how its package.json names that file. A failure leaves
 * nothing there that would stop the next attempt.
 */
export async function vendor(folder: string, project: string, scratch: string): Promise<string> {
  // A variable needs no quotes for the shell.
  const name = (await npm("pack --no-json", folder, { npm_config_pack_destination: scratch })).stdout.trim();
  cpSync(join(scratch, name), join(project, "vendor", name));
  return `file:vendor/${name}`;
}

/** The code in a page: fenced blocks by their language, and what they say with the ports of another cluster. */
import { spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { WAIT_LIMIT_MS } from "../../timeout.ts";

export const ROOT = fileURLToPath(new URL("../../..", import.meta.url));

export interface Block {
  readonly language: string;
  readonly code: string;
  /** Where it begins, from 1. */
  readonly line: number;
}

export function blocksOf(page: string): readonly Block[] {
  return [...page.matchAll(/^```(\S*)[^\n]*\n(.*?)^```$/gms)].map(({ 1: language, 2: code, index }) => ({
    language: language!,
    code: code!,
    line: page.slice(0, index).split("\n").length,
  }));
}

/** As `kvorum dev --base-port` counts them: 7410 to 7413 are the first node's, ten more the second's. */
export const withPorts = (code: string, base: number): string =>
  code.replaceAll(/\b74[1-9][0-3]\b/g, (port) => String(Number(port) - 7410 + base));

/** The commands of a block of the shell: comments are gone, and lines that end in a backslash go on. */
export const commandsOf = (code: string): readonly string[] =>
  code
    .replaceAll(/\\\n\s*/g, "")
    .split("\n")
    .map(withoutComment)
    .filter((line) => line !== "");

export interface Exchange {
  readonly command: string;
  /** What stands below it; empty when nothing does. */
  readonly output: string;
}

/** What was typed at the prompts of a console, and what came. */
export function exchangesOf(code: string): readonly Exchange[] {
  const [, ...parts] = `\n${code}`.split("\n$ ");
  return parts.map((part) => {
    const [command, ...output] = part.split("\n");
    return { command: withoutComment(command!), output: output.join("\n").trim() };
  });
}

const withoutComment = (line: string): string => line.replace(/(^|\s+)#.*$/, "").trim();

const COMPILER_OPTIONS = {
  target: "ES2024",
  lib: ["ES2024"],
  module: "NodeNext",
  types: ["node"],
  strict: true,
  exactOptionalPropertyTypes: true,
  noUncheckedIndexedAccess: true,
  skipLibCheck: true,
  jsx: "react-jsx",
  outDir: "out",
};

/**
 * Type-checks blocks of TypeScript, each as a module of a project that has Kvorum installed, and runs them in turn.
 * Throws with what the compiler or the program said.
 */
export function runTypeScript(blocks: readonly Block[], folder: string): void {
  if (blocks.length === 0) return;
  for (const program of compileTypeScript(blocks, folder)) run(process.execPath, [program], folder);
}

/** The first half of `runTypeScript`. Returns the path of each block's program. */
export function compileTypeScript(blocks: readonly Block[], folder: string): readonly string[] {
  mkdirSync(join(folder, "node_modules"));
  for (const name of readdirSync(join(ROOT, "node_modules")))
    symlinkSync(join(ROOT, "node_modules", name), join(folder, "node_modules", name));
  symlinkSync(ROOT, join(folder, "node_modules/kvorum"));
  symlinkSync(join(ROOT, "dist"), join(folder, "node_modules/kvorum-client"));
  writeFileSync(join(folder, "package.json"), `{ "type": "module" }`);
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify({ compilerOptions: COMPILER_OPTIONS }));
  const names = blocks.map(({ line }) => `line-${line}`);
  // A block without an import is a module, too.
  blocks.forEach(({ code, language }, i) =>
    writeFileSync(join(folder, `${names[i]}.${language === "tsx" ? "tsx" : "ts"}`), `${code}\nexport {};\n`),
  );
  run(join(ROOT, "node_modules/.bin/tsc"), ["-p", folder], folder);
  return names.map((name) => join(folder, "out", `${name}.js`));
}

/** What it printed. Throws when it fails, or takes longer than half a minute. */
export function run(
  program: string,
  args: readonly string[],
  cwd: string,
  env: Readonly<Record<string, string>> = {},
): string {
  const { status, stdout, stderr, error } = spawnSync(program, args, {
    cwd,
    env: { ...process.env, ...env },
    encoding: "utf8",
    timeout: WAIT_LIMIT_MS,
  });
  if (status === 0) return stdout;
  throw new Error(`${program} ${args.join(" ")}: ${error?.message ?? status}\n${stdout}${stderr}`);
}

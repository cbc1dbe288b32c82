/** A user's empty project, outside of the clone. */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { ROOT } from "../../runner/imports.ts";
import { blocksOf } from "../scripts/readme.testkit.ts";

const RUN = promisify(execFile);

export interface Output {
  readonly stdout: string;
  readonly stderr: string;
}

export type Settings = readonly [module: string, resolution: string, type: string];

export interface Edit {
  readonly file: string;
  readonly before: string;
  readonly after: string;
}

/** The changes that a page of the manual shows as diffs. */
export const editsOf = (page: string): Edit[] =>
  blocksOf(page)
    .filter(({ language }) => language === "diff")
    .map(({ code }) => {
      const [header, ...lines] = code.trimEnd().split("\n");
      const without = (sign: string): string =>
        lines.flatMap((line) => (line[0] === sign ? [] : line.slice(1))).join("\n");
      return { file: header!.replace("--- ", ""), before: without("+"), after: without("-") };
    });

/** The whole files that a page of the manual shows, each under a comment with its path. */
export const filesOf = (page: string): { readonly file: string; readonly code: string }[] =>
  blocksOf(page).flatMap(({ code }) => {
    const file = /^\/\/ (\S+\.tsx?)\n/.exec(code)?.[1];
    return file === undefined ? [] : { file, code };
  });

export class Project {
  readonly folder = mkdtempSync(join(tmpdir(), "kvorum-package-"));

  constructor() {
    this.write("package.json", "{}");
  }

  write(path: string, text: string): void {
    writeFileSync(join(this.folder, path), text);
  }

  /** Fails with what the program said. */
  run(program: string, args: readonly string[], variables: NodeJS.ProcessEnv = {}): Promise<Output> {
    const { npm_command: _, ...env } = process.env;
    return RUN(program, args, { cwd: this.folder, env: { ...env, ...variables }, maxBuffer: 2 ** 26 });
  }

  /** The path of the tarball. */
  async pack(): Promise<string> {
    const { stdout } = await RUN("npm", ["pack", "--silent", "--pack-destination", this.folder], {
      cwd: ROOT,
    });
    return join(this.folder, stdout.trim().split("\n").at(-1)!);
  }

  /** The name of the client's tarball, from the `kvorum` that the project has. */
  async packClient(): Promise<string> {
    return (await this.run("npm", ["pack", "--silent", "./node_modules/kvorum/dist"])).stdout.trim();
  }

  /** Compiles `use.ts` and all declarations that it reaches, without the types of Node.js or of browsers. */
  async typeErrors(tsc: string, all: readonly Settings[]): Promise<string> {
    let errors = "";
    for (const [module, moduleResolution, type] of all) {
      this.write("package.json", JSON.stringify({ type }));
      const compilerOptions = { module, moduleResolution, target: "es2022", lib: ["es2022"], types: [] };
      const strict = { strict: true, noEmit: true, skipLibCheck: false };
      const settings = { compilerOptions: { ...compilerOptions, ...strict }, files: ["use.ts"] };
      this.write("tsconfig.json", JSON.stringify(settings));
      const problems = await this.run(tsc, ["-p", "."]).then(
        () => "",
        (error: unknown) => (error as Output).stdout || String(error),
      );
      if (problems !== "") errors += `${module} ${type}: ${problems}`;
    }
    return errors;
  }

  remove(): void {
    rmSync(this.folder, { recursive: true });
  }
}

const WRONG_OPTIONS = [
  "tls: 42",
  "tls: { cert: 42 }",
  "tls: { certificate: 'n1.crt' }",
  "limits: { maxConnections: 'many' }",
  "limits: { requestTimeout: '64MiB' }",
  "logLevel: 'loud'",
  "join: 7412",
  "respPort: '7410'",
  "log: 42",
  "port: 7410",
];

/** A program for `typeErrors` that uses the entry `kvorum`. */
export const EMBEDDED_TYPES = `
  import { counter, createNode, createTestEnvironment, type CreateNodeOptions } from "kvorum";
  import type { Database } from "kvorum/client";

  export async function use(): Promise<number> {
    const limits = { requestTimeout: "5s", memoryBytes: "1GiB", maxConnections: 10 } as const;
    const node = await createNode({ dataDir: "data", join: ["n2:7412"], tls: { cert: "n1.crt" }, limits });
    const keyspaces = { hits: counter() };
    const db: Database<typeof keyspaces> = await node.connect({ keyspaces });
    await (await createTestEnvironment()).close();
    ${WRONG_OPTIONS.map((wrong) => `// @ts-expect-error\nawait createNode({ dataDir: "data", ${wrong} });`).join("\n")}
    return db.hits.increment("home");
  }

  /** The names of members that are \`any\`, at any depth. */
  type Untyped<T> = T extends readonly (infer Item)[] ? Untyped<Item> : T extends Function ? never : T extends object
    ? { [Name in keyof T]-?: 0 extends 1 & T[Name] ? Name : Untyped<T[Name]> }[keyof T] : never;
  type None<T extends never> = T;
  export type Checked = None<Untyped<CreateNodeOptions>>;`;

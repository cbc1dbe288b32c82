/** A PostgreSQL server in a temporary directory, from the programs that are installed. The tests of `kvorum/postgres` use it too. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, readdirSync } from "node:fs";
import { chown, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { promisify } from "node:util";
import { freePorts } from "../web/ports.ts";
import { HOST } from "../web/site.ts";

const DEBIAN = "/usr/lib/postgresql";
/** PostgreSQL refuses to run as root, so root runs it as nobody. */
const USER = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : undefined;

export const NO_POSTGRES = `PostgreSQL's initdb and postgres are neither on the PATH nor in ${DEBIAN}. Install version 14 or later:
  Debian, Ubuntu   sudo apt-get install postgresql
  Fedora           sudo dnf install postgresql-server
  macOS            brew install postgresql@17 && brew link postgresql@17`;

/** The folder of the server's programs. */
export function findPostgres(): string | undefined {
  const versions = existsSync(DEBIAN) ? readdirSync(DEBIAN).sort((a, b) => Number(b) - Number(a)) : [];
  return [
    ...versions.map((version) => join(DEBIAN, version, "bin")),
    ...(process.env["PATH"] ?? "").split(delimiter),
  ].find((folder) => ["initdb", "postgres"].every((program) => existsSync(join(folder, program))));
}

export class Postgres {
  readonly #programs: string;
  readonly #directory: string;
  readonly #password = randomUUID();
  readonly #detached: boolean;
  #port = 0;
  #server: ChildProcess | null = null;

  private constructor(programs: string, directory: string, detached: boolean) {
    this.#detached = detached;
    this.#programs = programs;
    this.#directory = directory;
  }

  /** Empty, and gone when it is closed. `detached`: Ctrl-C does not reach it, as the caller will close it after its clients. */
  static async create({ detached = false } = {}): Promise<Postgres> {
    const programs = findPostgres();
    if (programs === undefined) throw new Error(NO_POSTGRES);
    // Root's own temporary directory may be closed to other users.
    const directory = await mkdtemp(join(USER === undefined ? tmpdir() : "/tmp", "kvorum-postgres-"));
    const postgres = new Postgres(programs, directory, detached);
    try {
      await postgres.#initialize();
      await postgres.start();
      return postgres;
    } catch (error) {
      await postgres.close();
      throw error;
    }
  }

  get url(): string {
    return `postgres://postgres:${this.#password}@${HOST}:${this.#port}/postgres?sslmode=disable`;
  }

  get #surroundings() {
    return { ...USER, cwd: this.#directory, env: { LC_ALL: "C" } };
  }

  async #initialize(): Promise<void> {
    const file = join(this.#directory, "password");
    await writeFile(file, this.#password);
    if (USER !== undefined) for (const path of [file, this.#directory]) await chown(path, USER.uid, USER.gid);
    const args = [
      "-D",
      "data",
      "-U",
      "postgres",
      "-E",
      "UTF8",
      "--auth=scram-sha-256",
      "--pwfile=password",
      "--no-sync",
    ];
    await promisify(execFile)(join(this.#programs, "initdb"), args, this.#surroundings);
    this.#port = (await freePorts(1))[0]!;
  }

  start(): Promise<void> {
    const args = [
      "-D",
      "data",
      "-h",
      HOST,
      "-p",
      String(this.#port),
      "-k",
      "",
      "-c",
      "logging_collector=off",
    ];
    const server = spawn(join(this.#programs, "postgres"), args, {
      ...this.#surroundings,
      detached: this.#detached,
      stdio: ["ignore", "ignore", "pipe"],
    });
    this.#server = server;
    const takeAlong = (): void => void server.kill("SIGQUIT");
    process.once("exit", takeAlong);
    return new Promise((resolve, reject) => {
      let log = "";
      server.stderr.on("data", (text: Buffer) => {
        log = log.slice(-4096) + text.toString();
        if (log.includes("ready to accept connections")) resolve();
      });
      server.once("error", reject).once("close", () => {
        this.#server = null;
        process.off("exit", takeAlong);
        reject(new Error(`PostgreSQL did not start:\n${log}`));
      });
    });
  }

  /** Without a checkpoint: the next start recovers from the log. */
  async crash(): Promise<void> {
    if (this.#server === null) return;
    this.#server.kill("SIGQUIT");
    await once(this.#server, "close");
  }

  async close(): Promise<void> {
    await this.crash();
    await rm(this.#directory, { recursive: true, force: true });
  }
}

/**
 * The folder that lets an import go on after a restart, and through which `--switch` talks to it:
 *
 *   about    source, target and selection        keys     the keys that the import has written, or was about to
 *   pid      the process that runs it            switch   there while a switch is wanted; `outcome` is the answer
 *   life     the run id of Redis and about how many keys it had
 */
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { renameSync } from "../../world/platform/rename.ts";
import { CliError, codeOf, messageOf, usage } from "../failure.ts";
import { BATCH_KEYS } from "./items.ts";
import { linesOf } from "./json-file.ts";
import type { Life } from "./life.ts";
import type { Report } from "./report.ts";

type File = "about" | "keys" | "life" | "pid" | "switch" | "outcome";
const VERSION = "version 1";

type Outcome = { readonly summary: string } | { readonly message: string; readonly advice: string };

export class State {
  readonly folder: string;
  #remembered: Life | null = null;

  constructor(folder: string) {
    this.folder = folder;
  }

  /** Whether an earlier run has written keys. */
  get begun(): boolean {
    return existsSync(this.#path("keys"));
  }

  get switchWanted(): boolean {
    return existsSync(this.#path("switch"));
  }

  get life(): Life | null {
    const [, id, keys] = /^(\S*) (\d+)$/.exec(this.#read("life") ?? "") ?? [];
    return id === undefined || !this.begun ? null : { id, keys: Number(keys) };
  }

  remember({ id, keys }: Life): void {
    const known = this.#remembered;
    if (known?.id === id && Math.abs(known.keys - keys) <= known.keys / 16) return;
    writeFileSync(this.#path("life"), `${id} ${keys}`, { flush: true });
    this.#remembered = { id, keys };
  }

  open(about: string): void {
    const elsewhere = "Name another folder with --state.";
    try {
      mkdirSync(this.folder, { recursive: true, mode: 0o700 });
    } catch (error) {
      throw usage(`cannot keep the import's state: ${messageOf(error)}`, elsewhere);
    }
    const earlier = this.#read("about");
    if (earlier === null && readdirSync(this.folder).some((name) => name !== "outcome"))
      throw usage(`${this.folder} holds other files`, elsewhere);
    const runner = this.#runner();
    // In a container, the earlier run had the same id.
    if (runner !== null && runner !== process.pid)
      throw usage(
        `process ${runner} runs the import of ${this.folder}`,
        `If it does not, remove ${this.#path("pid")}.`,
      );
    if (this.begun && earlier !== `${about}, ${VERSION}`)
      throw usage(`${this.folder} belongs to another import: ${earlier}`, elsewhere);
    this.#remove("switch", "outcome");
    if (!this.begun) writeFileSync(this.#path("about"), `${about}, ${VERSION}`, { flush: true });
    writeFileSync(this.#path("pid"), String(process.pid));
  }

  /** Before the keys are written. The full stop tells a whole line from one that a crash has torn. */
  record(keys: readonly string[]): void {
    if (keys.length === 0) return;
    const lines = keys.map((key) => `\n${Buffer.from(key, "latin1").toString("base64")}.`);
    appendFileSync(this.#path("keys"), lines.join(""), { flush: true });
  }

  async *keys(): AsyncGenerator<string[]> {
    if (!this.begun) return;
    for await (const lines of linesOf(this.#path("keys"))) {
      const keys = lines
        .filter((line) => line.endsWith("."))
        .map((line) => Buffer.from(line.slice(0, -1), "base64").toString("latin1"));
      while (keys.length > 0) yield keys.splice(0, BATCH_KEYS);
    }
  }

  /** From now on the keys are their users': another run must not take them for its own. */
  disown(): void {
    this.#remove("keys");
  }

  close(): void {
    this.#remove("pid");
    if (!this.begun) this.#remove("life", "about", "switch");
    this.#tidy();
  }

  /** To whoever waits in `requestSwitch`. */
  answer(result: string | CliError): void {
    if (!this.switchWanted) return;
    const outcome: Outcome =
      typeof result === "string" ? { summary: result } : { message: result.message, advice: result.advice };
    writeFileSync(this.#path("switch"), JSON.stringify(outcome));
    renameSync(this.#path("switch"), this.#path("outcome"));
  }

  /** Returns the import's summary, or throws its error. */
  async requestSwitch(report: Report): Promise<string> {
    const gone = new CliError(
      `no import is running with its state in ${this.folder}`,
      "Start it with --live, or name its folder with --state.",
    );
    if (this.#runner() === null) throw gone;
    this.#remove("outcome");
    writeFileSync(this.#path("switch"), "");
    while (this.#runner() !== null && this.switchWanted) {
      report.progress("waiting for the switch");
      await sleep(50);
    }
    const outcome = JSON.parse(this.#read("outcome") ?? "null") as Outcome | null;
    this.#remove("outcome");
    this.#tidy();
    if (outcome === null) throw gone;
    if ("summary" in outcome) return outcome.summary;
    throw new CliError(outcome.message, outcome.advice);
  }

  #runner(): number | null {
    const pid = Number(this.#read("pid"));
    try {
      return pid > 0 && process.kill(pid, 0) ? pid : null;
    } catch (error) {
      return codeOf(error) === "EPERM" ? pid : null;
    }
  }

  #path(file: File): string {
    return join(this.folder, file);
  }

  #read(file: File): string | null {
    try {
      return readFileSync(this.#path(file), "utf8");
    } catch (error) {
      if (codeOf(error) === "ENOENT") return null;
      throw error;
    }
  }

  #remove(...files: File[]): void {
    for (const file of files) rmSync(this.#path(file), { force: true });
  }

  #tidy(): void {
    try {
      rmdirSync(this.folder);
    } catch {
      // It is still in use, already gone, or a mount point.
    }
  }
}

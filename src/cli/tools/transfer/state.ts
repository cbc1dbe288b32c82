/**
 * The state folder that lets an import resume after a restart, and through which `--switch` talks to it:
 *
 *   about    source, target and selection
 *   keys     the keys that the import has written, or was about to
 *   pid      the process that runs it
 *   switch   present while a switch is wanted; `outcome` is the answer
 *   life     the run id of Redis and about how many keys it had
 */
import {
  appendFileSync,
  createReadStream,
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
import { type FolderLock, tryLockFolder } from "../../../io/world/platform/folder-lock.ts";
import { renameSync } from "../../../io/world/platform/rename.ts";
import { CliError, codeOf, messageOf, usage } from "../../shared/failure.ts";
import type { Incarnation } from "./incarnation.ts";
import { BATCH_KEYS } from "./items.ts";
import type { TransferReport } from "./report.ts";

/** `locked` is only in folders of imports up to 1.4.0. */
type File = "about" | "keys" | "life" | "locked" | "pid" | "switch" | "outcome";
const VERSION = "version 1";
const POLL_MS = 50;
/** Trying the lock starts a process, so it is done only at every so many polls. */
const POLLS_PER_PROBE = 10;

type Outcome = { readonly summary: string } | { readonly message: string; readonly advice: string };

export class State {
  readonly folder: string;
  #remembered: Incarnation | null = null;
  #lock: FolderLock | null = null;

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

  get incarnation(): Incarnation | null {
    const [, id, keys] = /^(\S*) (\d+)$/.exec(this.#read("life") ?? "") ?? [];
    return id === undefined || !this.begun ? null : { id, keys: Number(keys) };
  }

  remember({ id, keys }: Incarnation): void {
    const known = this.#remembered;
    if (known?.id === id && Math.abs(known.keys - keys) <= known.keys / 16) return;
    writeFileSync(this.#path("life"), `${id} ${keys}`, { flush: true });
    this.#remembered = { id, keys };
  }

  async open(about: string): Promise<void> {
    const elsewhere = "Name another folder with --state.";
    try {
      mkdirSync(this.folder, { recursive: true, mode: 0o700 });
    } catch (error) {
      throw usage(`cannot keep the import's state: ${messageOf(error)}`, elsewhere);
    }
    this.#lock = await tryLockFolder(this.folder);
    try {
      this.#claim(about, elsewhere);
    } catch (error) {
      await this.#lock?.release();
      throw error;
    }
  }

  #claim(about: string, elsewhere: string): void {
    const earlier = this.#read("about");
    if (earlier === null && readdirSync(this.folder).some((name) => name !== "outcome"))
      throw usage(`${this.folder} holds other files`, elsewhere);
    if (this.#lock === null) {
      const pid = this.#read("pid");
      throw usage(
        `${pid === null ? "another process" : `process ${pid}`} runs the import of ${this.folder}`,
        "Stop it first, or name another folder with --state.",
      );
    }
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
    appendFileSync(this.#path("keys"), lines.join(""), { flush: true, mode: 0o600 });
  }

  async *keys(): AsyncGenerator<string[]> {
    if (!this.begun) return;
    // Not read as a user's text, which would refuse the zeros that a power cut can leave.
    let begun = "";
    for await (const piece of createReadStream(this.#path("keys"), "latin1") as AsyncIterable<string>) {
      const lines = (begun + piece).split("\n");
      begun = lines.at(-1)!.endsWith(".") ? "" : lines.pop()!;
      const keys = lines
        .filter((line) => line.endsWith("."))
        .map((line) => Buffer.from(line.slice(0, -1), "base64").toString("latin1"));
      while (keys.length > 0) yield keys.splice(0, BATCH_KEYS);
    }
  }

  /** Gives up ownership of the keys, so that a later run does not treat them as its own. */
  disown(): void {
    this.#remove("keys");
  }

  async close(): Promise<void> {
    try {
      this.#remove("pid", "locked");
      if (!this.begun) this.#remove("life", "about", "switch");
    } finally {
      await this.#lock?.release();
    }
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

  /** Returns the import's summary, or throws its error. `named` has what its description must contain. */
  async requestSwitch(named: readonly string[], report: TransferReport): Promise<string> {
    const gone = new CliError(
      `no import is running with its state in ${this.folder}`,
      "Start it with --live, or name its folder with --state.",
    );
    if (!(await this.#isRunning())) throw gone;
    const about = this.#read("about") ?? "";
    if (!named.every((part) => about.includes(part)))
      throw usage(
        `${this.folder} belongs to another import: ${about}`,
        "Name the right folder with --state.",
      );
    this.#remove("outcome");
    writeFileSync(this.#path("switch"), "");
    for (let poll = 1; this.switchWanted; poll++) {
      if (poll % POLLS_PER_PROBE === 0 && !(await this.#isRunning())) break;
      report.progress("waiting for the switch");
      await sleep(POLL_MS);
    }
    const outcome = JSON.parse(this.#read("outcome") ?? "null") as Outcome | null;
    this.#remove("outcome");
    this.#tidy();
    if (outcome === null) throw gone;
    if ("summary" in outcome) return outcome.summary;
    throw new CliError(outcome.message, outcome.advice);
  }

  async #isRunning(): Promise<boolean> {
    if (this.#read("pid") === null) return false;
    const lock = await tryLockFolder(this.folder).catch((error: unknown) => {
      // The import has just ended, and removed its folder.
      if (codeOf(error) === "ENOENT") return undefined;
      throw error;
    });
    await lock?.release();
    return lock === null;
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
      // The folder is still in use, already gone, or a mount point.
    }
  }
}

/** Processes of one store, in a folder that is gone with them when they stop. */
import { spawn } from "node:child_process";
import { chownSync, closeSync, openSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { atExit, temporaryFolder } from "./cleanup.mjs";
import { ticks } from "./cluster.mjs";

/** @import { ChildProcess } from "node:child_process" */

const STOP_TIMEOUT_MS = 5000;

export class Processes {
  /** @type {ChildProcess[]} */
  #children = [];
  #directory;
  #user;

  /** @param {{ uid: number, gid: number }} [user] Runs them, in the place of this process's user. */
  constructor(user) {
    this.#user = user;
    // This user's own temporary folder may be closed to others.
    this.#directory = temporaryFolder("kvorum-peers-", user && "/tmp");
    if (user !== undefined) chownSync(this.#directory, user.uid, user.gid);
  }

  /**
   * `commands(directory)`: of each process the program and its arguments.
   * @param {(directory: string) => string[][]} commands
   */
  start(commands) {
    atExit(() => this.#kill());
    for (const [i, [program, ...args]] of commands(this.#directory).entries()) {
      const output = openSync(this.#logOf(i), "w");
      this.#children.push(
        spawn(program, args, { ...this.#user, stdio: ["ignore", output, output], cwd: this.#directory }),
      );
      closeSync(output);
    }
  }

  get children() {
    return this.#children;
  }

  /** @param {number} i */
  #logOf(i) {
    return join(this.#directory, `output-${i}`);
  }

  /** What they said last, for whoever has to find out why they do not work. */
  output() {
    return this.#children.map((_child, i) => readFileSync(this.#logOf(i), "utf8").slice(-1000)).join("\n");
  }

  /** Microseconds of processor time of all of them since their start. */
  cpu() {
    return this.#children.reduce((sum, { pid }) => sum + ticks(`/proc/${pid}/stat`), 0);
  }

  async stop() {
    const gone = this.#children
      .filter((child) => child.exitCode === null && child.signalCode === null)
      .map((child) => new Promise((done) => child.once("exit", done)));
    for (const child of this.#children) child.kill("SIGTERM");
    await Promise.race([Promise.all(gone), sleep(STOP_TIMEOUT_MS, undefined, { ref: false })]);
    this.#kill();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  #kill() {
    for (const child of this.#children) child.kill("SIGKILL");
  }
}

/** A process of the year, which the test controls through `probe.testkit.mjs`. */
import { type ChildProcess, spawn } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { closeSync, openSync, readFileSync } from "node:fs";
import type { ControlGroup } from "../../control-group.testkit.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";

/** V8 would drop the bytecode of functions that are seldom used, which could hide a leak. */
const NODE_OPTIONS = ["--expose-gc", "--no-flush-bytecode"];
const PROBE = new URL("probe.testkit.mjs", import.meta.url).href;

export class Program {
  readonly #log: string;
  readonly #child: ChildProcess;
  readonly #ended: Promise<unknown>;
  readonly #answers = new EventEmitter().setMaxListeners(0);
  #lastId = 0;

  constructor(args: readonly string[], env: NodeJS.ProcessEnv, log: string, group?: ControlGroup) {
    this.#log = log;
    const output = openSync(log, "w");
    const all = [...NODE_OPTIONS, "--import", PROBE, ...args];
    const [program, rest] = group?.command([process.execPath, ...all]) ?? [process.execPath, all];
    this.#child = spawn(program, rest, { env, stdio: ["ignore", output, output, "ipc"] });
    closeSync(output);
    this.#ended = once(this.#child, "exit");
    this.#child.on("message", (answer: { id: number }) => this.#answers.emit(String(answer.id), answer));
  }

  get isRunning(): boolean {
    return this.#child.connected;
  }

  get output(): string {
    return readFileSync(this.#log, "utf8");
  }

  /** The limit runs on the test's own clock, which does not leap, so a task that hangs is named. */
  async ask<Result>(task: string, ...args: readonly unknown[]): Promise<Result> {
    const failure = (problem: string): Error =>
      new Error(
        `${task} ${args.join(" ")}: ${problem}\nThe end of ${this.#log}:\n${this.output.slice(-1500)}`,
      );
    if (!this.isRunning) throw failure("the process has ended");
    const id = ++this.#lastId;
    this.#child.send({ id, task, args });
    const answered = once(this.#answers, String(id), { signal: AbortSignal.timeout(WAIT_LIMIT_MS) });
    const [{ result, error }] = (await answered.catch(() => [{ error: "no answer" }])) as [
      { result: Result; error?: string },
    ];
    if (error !== undefined) throw failure(error);
    return result;
  }

  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#ended;
  }
}

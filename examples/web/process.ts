/** A process that comes back when it is killed. */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";

export class Supervised {
  #child: ChildProcess | null = null;
  #restart: NodeJS.Timeout | undefined;

  constructor(program: URL, assigned: object, downMs: number) {
    const env = { ...process.env, EXAMPLE_ASSIGNMENT: JSON.stringify(assigned) };
    const start = (): void => {
      // Detached, so that Ctrl-C reaches only the parent, which ends things in their order.
      this.#child = fork(program, { env, detached: true }).once("exit", () => {
        this.#child = null;
        this.#restart = setTimeout(start, downMs);
      });
    };
    start();
  }

  /** Null while it is down. */
  get pid(): number | null {
    return this.#child?.pid ?? null;
  }

  /** Resolves when it has ended. */
  async kill(signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    if (this.#child === null) return;
    // On Windows every signal kills at once, so a request to end travels as a message.
    if (process.platform === "win32" && signal === "SIGTERM") this.#child.send(signal, () => undefined);
    else this.#child.kill(signal);
    await once(this.#child, "exit");
  }

  /** For good. */
  async stop(): Promise<void> {
    await this.kill();
    clearTimeout(this.#restart);
  }
}

/** In the child: what it was started with. It ends with its parent. */
export function assignment<T>(): T {
  if (!process.connected) process.exit(0);
  process.once("disconnect", () => process.exit(0));
  return JSON.parse(process.env["EXAMPLE_ASSIGNMENT"]!) as T;
}

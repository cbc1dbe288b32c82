/**
 * Up to release 1.1, the cluster does not know which command has closed keys. So the command notes its backup and
 * moment in a file, which counts only while keys without an owner are closed.
 */
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import type { ClosedKeys } from "../../node/catalog/state.ts";
import type { CliContext } from "../shared/context.ts";
import type { EarlierRun, Point } from "../admin/backup/choose.ts";

/** As in a read-only container. That must not prevent a restore. */
function unlessInaccessible(error: unknown): void {
  if (!(error instanceof Error && "syscall" in error)) throw error;
}

export class Bookmark {
  readonly #file: string;
  readonly #isNeeded: boolean;
  /** The keyspaces with closed keys that have no owner. Null: the cluster is too old to close keys. */
  readonly #ownerless: readonly string[] | null;

  /** `closed` and `restoring` are the `unfinished` and `restoring` of the cluster. */
  constructor(
    env: CliContext["env"],
    command: string,
    closed: readonly ClosedKeys[] | null,
    restoring: readonly string[] | null,
  ) {
    this.#file = join(env["XDG_STATE_HOME"] || join(homedir(), ".local/state"), "kvorum/restores", command);
    this.#isNeeded = closed === null;
    this.#ownerless =
      closed?.flatMap(({ keyspace, owner }) => (owner === undefined ? keyspace : [])) ?? restoring;
  }

  async read(isDestination: (keyspace: string) => boolean): Promise<EarlierRun | undefined> {
    if (this.#ownerless?.some(isDestination) === false) return undefined;
    const text = await readFile(this.#file, "utf8").catch(unlessInaccessible);
    const [backup = "", time, startedAt = 0] = text?.split(" ") ?? [];
    return { backup, time: Number(time), startedAt: Number(startedAt) };
  }

  async write({ manifest, time }: Point): Promise<void> {
    if (!this.#isNeeded) return;
    await mkdir(dirname(this.#file), { recursive: true, mode: 0o700 })
      .then(() => writeFile(this.#file, `${manifest.id} ${time} ${Date.now()}`, { flush: true }))
      .catch(unlessInaccessible);
  }

  remove(): Promise<void> {
    return rm(this.#file, { force: true }).catch(unlessInaccessible);
  }
}

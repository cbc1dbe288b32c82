/** Control groups of Linux, version 1 or 2, which limit the memory and CPU of real processes as a container does. */
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

const MOUNT = "/sys/fs/cgroup";
const CPU_PERIOD_US = 100_000;
const IS_VERSION_2 = existsSync(join(MOUNT, "cgroup.controllers"));

type Controller = "memory" | "cpu";

export interface Limits {
  /** Swap is forbidden too, so the kernel kills a process that needs more. */
  readonly memoryBytes?: number;
  /** As `limits.cpu` of Kubernetes: 0.5 is half of one core. */
  readonly cores?: number;
}

export class ControlGroup {
  readonly #folders = new Map<Controller, string>();

  /** The group has only the controllers whose limits are given. `Infinity` sets no limit yet. */
  constructor({ memoryBytes, cores }: Limits) {
    const name = `kvorum-${randomBytes(6).toString("hex")}`;
    try {
      if (memoryBytes !== undefined) this.#make("memory", name).#limitMemory(memoryBytes);
      if (cores !== undefined) this.#make("cpu", name).limitCpu(cores);
    } catch (error) {
      this.remove();
      throw error;
    }
  }

  /** Wraps a command so that it starts inside the group, since Node.js reads its limits at the start. The pid stays. */
  command(command: readonly string[]): [program: string, args: string[]] {
    const folders = this.#distinctFolders();
    const enter = folders.map(() => 'echo $$ > "$1/cgroup.procs" && shift && ').join("");
    return ["sh", ["-c", `${enter}exec "$@"`, "sh", ...folders, ...command]];
  }

  /** `Infinity` lifts the limit. */
  limitCpu(cores: number): void {
    const quota = Math.round(cores * CPU_PERIOD_US);
    if (IS_VERSION_2) this.#write("cpu", "cpu.max", `${quota === Infinity ? "max" : quota} ${CPU_PERIOD_US}`);
    else this.#write("cpu", "cpu.cfs_quota_us", quota === Infinity ? -1 : quota);
  }

  /** The memory that the kernel cannot take back: unlike the group's whole usage, it leaves out cached files. */
  get anonymousBytes(): number {
    return this.#figure("memory", "memory.stat", IS_VERSION_2 ? "anon" : "rss");
  }

  /** How many processes the kernel has killed for exceeding the memory limit. */
  get memoryKills(): number {
    return this.#figure("memory", IS_VERSION_2 ? "memory.events" : "memory.oom_control", "oom_kill");
  }

  /** Call it once the group's processes have exited. */
  remove(): void {
    for (const folder of this.#distinctFolders()) rmdirSync(folder);
    this.#folders.clear();
  }

  #make(controller: Controller, name: string): this {
    const folder = join(parentFolder(controller), name);
    if (!existsSync(folder)) mkdirSync(folder);
    this.#folders.set(controller, folder);
    return this;
  }

  #limitMemory(bytes: number): void {
    if (bytes === Infinity) return;
    this.#write("memory", IS_VERSION_2 ? "memory.max" : "memory.limit_in_bytes", bytes);
    const swap = IS_VERSION_2 ? "memory.swap.max" : "memory.memsw.limit_in_bytes";
    // The file is missing where the kernel does not account for swap.
    if (existsSync(this.#path("memory", swap))) this.#write("memory", swap, IS_VERSION_2 ? 0 : bytes);
  }

  /** In version 2, all controllers share one folder. */
  #distinctFolders(): string[] {
    return [...new Set(this.#folders.values())];
  }

  #path(controller: Controller, file: string): string {
    const folder = this.#folders.get(controller);
    if (folder === undefined) throw new Error(`the control group was made without a limit on ${controller}`);
    return join(folder, file);
  }

  #write(controller: Controller, file: string, value: string | number): void {
    writeFileSync(this.#path(controller, file), String(value), { flag: "r+" });
  }

  #figure(controller: Controller, file: string, name: string): number {
    const text = readFileSync(this.#path(controller, file), "utf8");
    return Number(new RegExp(`^${name} (\\d+)$`, "m").exec(text)![1]);
  }
}

/** Why this process cannot make a group with such limits, or null if it can. */
export function whyNoControlGroups(limits: Limits): string | null {
  try {
    new ControlGroup(limits).remove();
    return null;
  } catch (error) {
    return (error as Error).message;
  }
}

/**
 * New groups lie below this process's own, so that outer limits still hold. In version 2, a group with processes cannot
 * pass controllers on, so they lie below the nearest ancestor that does.
 */
function parentFolder(controller: Controller): string {
  const own = readFileSync("/proc/self/cgroup", "utf8")
    .split("\n")
    .map((line) => line.split(":"))
    .find(([, names]) => (IS_VERSION_2 ? names === "" : names?.split(",").includes(controller)))?.[2];
  if (own === undefined) throw new Error(`the kernel has no ${controller} controller`);
  if (!IS_VERSION_2) return join(MOUNT, controller, own);
  for (let folder = join(MOUNT, own); folder.startsWith(MOUNT); folder = dirname(folder)) {
    const passedOn = readFileSync(join(folder, "cgroup.subtree_control"), "utf8");
    if (passedOn.split(/\s/).includes(controller)) return folder;
  }
  throw new Error(`no control group above this process passes on the ${controller} controller`);
}

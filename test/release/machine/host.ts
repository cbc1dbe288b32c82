/** What the trial needs from the real machine, and how it runs programs there. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { text } from "node:stream/consumers";

export const CACHE = join(homedir(), ".cache/kvorum");
/** The guest gets a copy of the Node.js that runs the trial. */
export const NODE_FOLDER = resolve(process.execPath, "../..");
/** For one command or condition. It only ends a run that hangs. */
export const WAIT_LIMIT_MS = 30 * 60_000;

/** Debian's package for each program. */
const PACKAGES = {
  "qemu-system-x86_64": "qemu-system-x86",
  "qemu-img": "qemu-utils",
  debootstrap: "debootstrap",
  "mkfs.ext4": "e2fsprogs",
  ssh: "openssh-client",
  setpriv: "util-linux",
};

export function missingRequirements(): string[] {
  if (process.platform !== "linux" || process.arch !== "x64") return ["Linux on x64"];
  const missing = Object.entries(PACKAGES)
    .filter(([program]) => spawnSync("/bin/sh", ["-c", `command -v ${program}`]).status !== 0)
    .map(([program, name]) => `${program}: apt-get install ${name}`);
  if (process.getuid?.() !== 0) missing.unshift("root, to install Debian in a folder");
  return missing;
}

export function say(line: string): void {
  console.log(`${process.uptime().toFixed().padStart(5)} s  ${line}`);
}

/** Starts a program that the kernel kills when this process ends, even by SIGKILL. */
export const launch = (command: readonly string[], cwd: string) =>
  spawn("setpriv", ["--pdeathsig", "KILL", ...command], { cwd, stdio: ["ignore", "pipe", "pipe"] });

/** Returns the program's standard output. Throws with all its output if it fails. */
export async function run(command: readonly string[], cwd: string): Promise<string> {
  const child = launch(command, cwd);
  const timer = setTimeout(() => child.kill("SIGKILL"), WAIT_LIMIT_MS);
  const [output, errors] = await Promise.all([text(child.stdout), text(child.stderr), once(child, "exit")]);
  clearTimeout(timer);
  if (child.exitCode === 0) return output.trim();
  const end = child.killed ? "timed out" : `ended with ${child.exitCode ?? child.signalCode}`;
  throw new Error(`${command.join(" ")}\n${end}:\n${output}${errors}`);
}

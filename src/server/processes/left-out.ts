/**
 * Finds the data directories of processes that will not run because the machine was started with fewer than
 * before.
 */
import { readdirSync } from "node:fs";
import { processesDirectory } from "../options/process-plan.ts";

/** Returns warnings about such directories; empty if there are none. */
export function leftOutWarnings(dataDir: string, name: string, processes: number): readonly string[] {
  const numbers = furtherProcesses(dataDir).filter((number) => number > processes);
  if (numbers.length === 0) return [];
  const names = numbers.map((number) => `${name}.${number}`).join(", ");
  return [
    `${names} ran on this machine and will not: what they hold is missing as if they were down. ` +
      "Remove nodes with `kvorum node remove` before they are left out; once they are removed, delete their directories in " +
      processesDirectory(dataDir),
  ];
}

export function furtherProcesses(dataDir: string): readonly number[] {
  try {
    return readdirSync(processesDirectory(dataDir))
      .map(Number)
      .filter(Number.isInteger)
      .sort((a, b) => a - b);
  } catch (error) {
    // The machine has never run more than one process.
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw error;
  }
}

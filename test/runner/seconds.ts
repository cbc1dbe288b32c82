/** How long each test file took when it was last run with `--record`. */
import { readFileSync } from "node:fs";
import { ROOT } from "./imports.ts";

export type Seconds = Readonly<Record<string, number>>;

const read = (name: string): Seconds =>
  JSON.parse(readFileSync(`${ROOT}test/runner/${name}`, "utf8")) as Seconds;

/** On the reference machine, without imports, and with the cases of the first run that has the file. */
export const CI_SECONDS: Seconds = read("ci-seconds.json");
const SOAK_SECONDS: Seconds = read("soak-seconds.json");

/** For files that are too short or too new to be recorded. */
const DEFAULT_SECONDS = 3;

export const soakSeconds = (file: string): number => SOAK_SECONDS[file] ?? DEFAULT_SECONDS;
export const ciSeconds = (file: string): number => CI_SECONDS[file] ?? soakSeconds(file);

/** The option `migrations` of a class or a table, and the steps that stored data has to pass. */
import { isPlain } from "../../client/schema/canonical-json.ts";
import { KvorumError } from "../../core/errors.ts";
import { refusal } from "./errors.ts";
import { checkedResult } from "./step-result.ts";

type Convert = (old: unknown, from: number) => unknown;

/** The steps, by the version that each leads to. */
export type Migrations = ReadonlyMap<number, Convert | null>;

export interface Step {
  /** For messages. */
  readonly name: string;
  readonly run: (old: unknown) => unknown;
}

/** Stored data needs a migration that the program no longer has. */
export class MissingStepError extends KvorumError {
  constructor(problem: string) {
    super("bad-request", problem, "Keep each migration for as long as objects or backups need it.");
    refusal(this);
  }
}

const badRequest = (problem: string): KvorumError => refusal(new KvorumError("bad-request", problem));

/** Throws `bad-request` for malformed options. */
export function migrationsOf(options: { migrate?: unknown; migrations?: unknown }): Migrations | undefined {
  const { migrate, migrations } = options;
  // Ignored like an unknown option, it would give stored data the new version without migrating it.
  if (migrate !== undefined)
    throw badRequest(
      "The option migrate was removed. Turn it into migrations, with a step for each version from 2 on: " +
        "{ 2: (old) => …, 3: null }. Leave version as it is.",
    );
  if (migrations === undefined) return undefined;
  if (typeof migrations !== "object" || migrations === null || !isPlain(migrations))
    throw badRequest("migrations is an object with a step for each version: { 2: (old) => …, 3: null }.");
  const steps = new Map<number, Convert | null>();
  for (const [key, step] of Object.entries(migrations)) {
    if (!/^[1-9]\d*$/.test(key) || key === "1")
      throw badRequest(
        `The keys of migrations are the versions that steps lead to, from 2 on, not "${key}".`,
      );
    if (step !== null && typeof step !== "function")
      throw badRequest(`Step ${key} of migrations is a function, or null if that version changes nothing.`);
    steps.set(Number(key), step as Convert | null);
  }
  return steps;
}

/** The earliest version that can be brought to `version`. */
export function earliestVersion(migrations: Migrations | undefined, version: number): number {
  if (migrations === undefined) return 1;
  let earliest = version;
  while (migrations.has(earliest)) earliest--;
  return earliest;
}

/**
 * Refuses steps that could never run, so that a deploy with a forgotten step fails before it takes any object.
 * A table also needs the steps `ofClass`, since the objects that pass those bring their rows along.
 */
export function checkSteps(
  owner: string,
  migrations: Migrations | undefined,
  version: number,
  ofClass?: Migrations,
): void {
  if (migrations === undefined) return;
  const listed = [...migrations.keys(), ...(ofClass?.keys() ?? [])];
  const [earliest, last] = [earliestVersion(migrations, version), Math.max(...listed)];
  if (last > version)
    throw badRequest(
      `${owner} has step ${last} in its migrations, but version is ${version}. Give the class version: ${last}.`,
    );
  if (listed.some((step) => step <= earliest))
    throw badRequest(`${owner} lacks step ${earliest} in its migrations. ${remedyFor(earliest)}`);
}

const remedyFor = (step: number): string =>
  `Add that step, or ${step}: null if version ${step} has nothing to migrate there.`;

/** Throws `MissingStepError` unless the `subject`, which has version `from`, can be brought to `version`. */
export function requireSteps(
  subject: string,
  migrations: Migrations | undefined,
  from: number,
  version: number,
): void {
  const earliest = earliestVersion(migrations, version);
  if (from >= earliest) return;
  const lack =
    earliest === from + 1
      ? `step ${earliest}. ${remedyFor(earliest)}`
      : `steps ${from + 1} to ${earliest}. Add them, with null for a version that has nothing to migrate there.`;
  throw new MissingStepError(
    `${subject} has version ${from}, and stays as stored: its migrations lack ${lack}`,
  );
}

/** What leads from an earlier version to `version`, in order. Throws as `requireSteps` does. */
export function stepsFor(
  subject: string,
  migrations: Migrations | undefined,
  from: number,
  version: number,
  onReshaped?: () => void,
): Step[] {
  if (migrations === undefined) return [];
  requireSteps(subject, migrations, from, version);
  const steps: Step[] = [];
  for (let to = from + 1; to <= version; to++) {
    const convert = migrations.get(to);
    const name = `Step ${to} of migrations`;
    if (convert)
      steps.push({
        name,
        run: (old) => checkedResult(name, (data) => convert(data, to - 1), old, onReshaped),
      });
  }
  return steps;
}

/** Whether data of the version `from` may have another shape in `version`. A deleted step may have changed it too. */
export function mayReshape(migrations: Migrations | undefined, from: number, version: number): boolean {
  if (migrations === undefined) return false;
  while (version > from && migrations.get(version) === null) version--;
  return version > from;
}

/** Changes when the code of a step does. */
export const codeOfMigrations = (migrations: Migrations | undefined): string =>
  String(migrations && [...migrations]);

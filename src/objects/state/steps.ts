/** The options `migrations` and `migrate` of a class or a table, and the steps that stored data has to pass. */
import { isPlain } from "../../client/schema/canonical-json.ts";
import { KvorumError } from "../../core/errors.ts";
import { refusal } from "./errors.ts";
import { checkedResult } from "./step-result.ts";

type Convert = (old: unknown, from: number) => unknown;

/** `migrate`, which takes any earlier version, or the steps of `migrations` by the version that each leads to. */
export type Migration = Convert | ReadonlyMap<number, Convert | null>;

export interface Step {
  /** For messages. */
  readonly name: string;
  readonly run: (old: unknown) => unknown;
  /** Absent for `migrate`, whose results are stored as they are. */
  readonly isChecked?: true;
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
export function migrationOf(options: { migrate?: unknown; migrations?: unknown }): Migration | undefined {
  const { migrate, migrations } = options;
  if (migrate !== undefined && typeof migrate !== "function")
    throw badRequest("migrate is a function of the old state and its version. For steps, use migrations.");
  if (migrations === undefined) return migrate as Convert | undefined;
  // Nothing would say which version `migrate` leads to, once the first step is deleted.
  if (migrate !== undefined)
    throw badRequest(
      "migrations replaces migrate. Turn migrate into a step for each version that it handles.",
    );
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
export function earliestVersion(migration: Migration | undefined, version: number): number {
  if (typeof migration !== "object") return 1;
  let earliest = version;
  while (migration.has(earliest)) earliest--;
  return earliest;
}

/**
 * Refuses steps that could never run, so that a deploy with a forgotten step fails before it takes any object.
 * A table also needs the steps `ofClass`, since the objects that pass those bring their rows along.
 */
export function checkSteps(
  owner: string,
  migration: Migration | undefined,
  version: number,
  ofClass?: Migration,
): void {
  if (typeof migration !== "object") return;
  const listed = [...migration.keys(), ...(typeof ofClass === "object" ? ofClass.keys() : [])];
  const [earliest, last] = [earliestVersion(migration, version), Math.max(...listed)];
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
  migration: Migration | undefined,
  from: number,
  version: number,
): void {
  const earliest = earliestVersion(migration, version);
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
  migration: Migration | undefined,
  from: number,
  version: number,
): Step[] {
  if (migration === undefined) return [];
  if (typeof migration === "function") return [{ name: "migrate", run: (old) => migration(old, from) }];
  requireSteps(subject, migration, from, version);
  const steps: Step[] = [];
  for (let to = from + 1; to <= version; to++) {
    const convert = migration.get(to);
    const name = `Step ${to} of migrations`;
    // With `from`, a former `migrate` works as a step.
    if (convert)
      steps.push({
        name,
        isChecked: true,
        run: (old) => checkedResult(name, (data) => convert(data, to - 1), old),
      });
  }
  return steps;
}

/** Whether data of the version `from` may have another shape in `version`. A deleted step may have changed it too. */
export function mayReshape(migration: Migration | undefined, from: number, version: number): boolean {
  if (typeof migration !== "object") return migration !== undefined && from < version;
  while (version > from && migration.get(version) === null) version--;
  return version > from;
}

/** Changes when the code of the migration does. */
export const codeOfMigration = (migration: Migration | undefined): string =>
  String(typeof migration === "object" ? [...migration] : migration);

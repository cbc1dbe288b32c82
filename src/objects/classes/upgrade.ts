/** Upgrades all objects of a keyspace, of either kind. */
import { KvorumError } from "../../core/errors.ts";

export interface UpgradeReport {
  /** The number of objects that had an earlier version. */
  readonly upgraded: number;
  /** The number of the others. */
  readonly current: number;
  readonly failed: readonly {
    readonly name: string;
    readonly error: Error;
    /** All rows that could not be migrated, or at which a trigger is stuck, if that is the reason. */
    readonly rows?: readonly FailedRow[];
  }[];
}

export interface FailedRow {
  readonly table: string;
  readonly key: string;
}

export class FailedRowsError extends KvorumError {
  readonly rows: readonly FailedRow[];

  constructor(problem: string, rows: readonly FailedRow[], culprit = "migration") {
    super(
      "invalid-value",
      problem,
      `Correct the table's ${culprit}, or replace or delete the rows. Then upgrade again.`,
    );
    this.rows = rows;
  }
}

const CONCURRENT_UPGRADES = 16;

/** `upgrade` resolves to what the object counts as, if anything. */
export async function upgradeAll(
  names: AsyncGenerator<string>,
  upgrade: (name: string) => Promise<"upgraded" | "current" | null>,
): Promise<UpgradeReport> {
  const report = { upgraded: 0, current: 0, failed: [] as UpgradeReport["failed"][number][] };
  const work = async (): Promise<void> => {
    for await (const name of names) {
      try {
        const outcome = await upgrade(name);
        if (outcome !== null) report[outcome]++;
      } catch (error) {
        // Each further object would wait out its timeout too.
        if (error instanceof KvorumError && error.code === "no-server") throw error;
        report.failed.push({
          name,
          error: error as Error,
          ...(error instanceof FailedRowsError && { rows: error.rows }),
        });
      }
    }
  };
  await Promise.all(Array.from({ length: CONCURRENT_UPGRADES }, work));
  return report;
}

/** What a read meets while its index cannot answer. */
import {
  indexesInDryRun,
  isUsable,
  passText,
  type StoredTable,
  type StoredTables,
} from "../../../api/objects/tables.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { named } from "./catalog.ts";
import { SupersededError } from "./stored-fields.ts";

/** How long a method may hold up its object for an index. */
export const MAX_INDEX_WAIT_MS = 2_000;

const isInDryRun = (table: StoredTable, field: string): boolean =>
  indexesInDryRun(table).some((index) => index.field === field);

export class UnbuiltIndexError extends KvorumError {
  /** False if it has answered before a migration began. */
  readonly isNew: boolean;
  /** It may well be right as it is, so no call fails for it. */
  readonly isInDryRun: boolean;
  readonly #table: string;
  readonly #field: string;

  constructor(table: StoredTable, field: string) {
    const { name, rows, pass, failed, indexes } = table;
    const state = pass === undefined ? failed?.problem : `${passText(pass.rows, rows)}.`;
    const problem = `The index of ${name} by ${field} is still being built. ${state ?? ""}`;
    super("overloaded", problem.trimEnd(), "Try again later. All else works meanwhile.");
    this.isNew = indexes.some((index) => index.field === field && !index.isBuilt);
    this.isInDryRun = isInDryRun(table, field);
    this.#table = name;
    this.#field = field;
  }

  holdsFor(stored: StoredTables): boolean {
    const table = named(stored, this.#table);
    return !isUsable(table, this.#field) && isInDryRun(table!, this.#field) === this.isInDryRun;
  }
}

/** Called again and again while a read waits for its index. Throws to end the wait. */
export type OnIndexWait = (error: UnbuiltIndexError, waited: Millis) => void;

export const waitOfCall: OnIndexWait = (error, waited) => {
  if (waited >= MAX_INDEX_WAIT_MS && !error.isInDryRun) throw error;
};

/**
 * A read-only call holds up nobody, so it outwaits a migration while its caller has time left. It begins again and
 * again, since its revision keeps all later steps in memory.
 */
export const waitOfRead =
  (timeLeft: () => Millis): OnIndexWait =>
  (error, waited) => {
    if (waited < MAX_INDEX_WAIT_MS) return;
    throw error.isNew || timeLeft() < 2 * MAX_INDEX_WAIT_MS
      ? error
      : new SupersededError("its rows are being migrated");
  };

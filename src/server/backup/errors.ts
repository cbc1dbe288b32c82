/** A permanent failure: a retry would fail in the same way. */
export class BackupError extends Error {
  override readonly name = "BackupError";
  readonly advice: string;

  constructor(message: string, advice: string) {
    super(message);
    this.advice = advice;
  }
}

/** A node, a leader or a connection was lost: another attempt may succeed. */
export class Interruption extends Error {
  override readonly name = "Interruption";
}

export const damaged = (what: string): BackupError =>
  new BackupError(
    what,
    "The backup is damaged or incomplete. `kvorum backup verify` shows which ones are sound.",
  );

export const hasCode = (error: unknown, code: string): boolean =>
  (error as NodeJS.ErrnoException).code === code;

/** Resolves to null if the file does not exist. */
export const unlessMissing = <T>(work: Promise<T>): Promise<T | null> =>
  work.catch((error: unknown) => {
    if (hasCode(error, "ENOENT")) return null;
    throw error;
  });

/** A permanent failure: a retry would fail in the same way. */
export class BackupError extends Error {
  override readonly name = "BackupError";
  readonly advice: string;

  constructor(message: string, advice: string) {
    super(message);
    this.advice = advice;
  }
}

/** A backup is encrypted with another key than the given one, or only one of the two has a key. */
export class KeyMismatch extends BackupError {}

/** A backup was taken, but holds damage or restores to other data. That is no fault of the command's options. */
export class TestFailed extends BackupError {}

/** A node lacks the disk space for a restore, which has therefore not begun. */
export class NoRoom extends BackupError {}

/** A run of a restore no longer owns the keys that it has closed. */
export class RestoreStopped extends BackupError {
  constructor() {
    super(
      "this restore was stopped: another one has taken its keys over, or they were reopened or dropped",
      "`kvorum status` shows whether keys are still closed. Repeat the command only if you still want its backup.",
    );
  }
}

/**
 * A server that stores backups has refused a request, or has failed until the retries ran out. This is no
 * `BackupError`, since it must never be taken for damage.
 */
export class StorageError extends Error {
  override readonly name = "StorageError";
  readonly advice: string;

  constructor(message: string, advice: string) {
    super(message);
    this.advice = advice;
  }
}

/** A server or the cluster refuses credentials that cannot be renewed, so only a new start can help. */
export class CredentialsRefused extends StorageError {}

/** A node, a leader or a connection was lost: another attempt may succeed. */
export class Interruption extends Error {
  override readonly name = "Interruption";
}

export const damaged = (what: string): BackupError =>
  new BackupError(
    what,
    "The backup is damaged or incomplete. `kvorum backup verify` shows which ones are sound.",
  );

/** `unlessMissing` recognizes it. */
export const missing = (place: string): BackupError =>
  Object.assign(damaged(`${place} is missing`), { code: "ENOENT" });

export const hasCode = (error: unknown, code: string): boolean =>
  (error as NodeJS.ErrnoException).code === code;

/** Resolves to null if the file does not exist. */
export const unlessMissing = <T>(work: Promise<T>): Promise<T | null> =>
  work.catch((error: unknown) => {
    if (hasCode(error, "ENOENT")) return null;
    throw error;
  });

/** Resolves to null if the storage fails or the command is interrupted. For steps that may be left undone. */
export const unlessUnavailable = <T>(work: Promise<T>): Promise<T | null> =>
  work.catch((error: unknown) => {
    if (isUnavailable(error)) return null;
    throw error;
  });

/** Whether an operation ended without telling anything about the files. */
export const isUnavailable = (error: unknown): boolean =>
  error instanceof StorageError || (error instanceof Error && error.name === "AbortError");

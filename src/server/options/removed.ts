/** The paths of options that earlier releases had. */
export const REMOVED_OPTIONS: readonly string[] = ["storage.compressionTables", "storage.drainWhenFull"];

export const IS_GONE = "this option no longer exists, so remove it";

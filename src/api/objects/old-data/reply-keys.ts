import { snapshotKey } from "../replicated.ts";

/** Where copies up to 1.4.0 keep replies for snapshots that lack them: a hash, and a stream with the later ones. */
export const oldKeysOf = (name: string) =>
  [`${snapshotKey(name)}/replies`, `${snapshotKey(name)}/receipts`] as const;

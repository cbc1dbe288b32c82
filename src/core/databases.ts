/**
 * Redis' numbered databases. Database 0 consists of `default` and all keyspaces that keys name by a prefix.
 * Each other database is one keyspace, which takes every key as it is, and which no prefix leads to.
 */
export const DATABASES = 16;

/** Users cannot choose such a name: theirs begin with a letter. */
export const keyspaceOfDatabase = (database: number): string => `_db${database}`;

const BY_KEYSPACE: ReadonlyMap<string, number> = new Map(
  Array.from({ length: DATABASES - 1 }, (_, at) => [keyspaceOfDatabase(at + 1), at + 1]),
);

export const databaseOfKeyspace = (name: string): number => BY_KEYSPACE.get(name) ?? 0;

/** Whether the keyspace is a database of its own. */
export const isDatabase = (name: string): boolean => BY_KEYSPACE.has(name);

/**
 * A key that says which database it is routed to. Shards store and receive only its bytes, so a copy of it is
 * a key of database 0.
 */
class DatabaseKey extends Uint8Array<ArrayBufferLike> {
  database = 0;

  static get [Symbol.species](): Uint8ArrayConstructor {
    return Uint8Array;
  }
}

export const databaseOf = (key: Uint8Array): number => (key instanceof DatabaseKey ? key.database : 0);

/** Whether `keyIn` has made this key. */
export const namesDatabase = (key: Uint8Array): boolean => key instanceof DatabaseKey;

/** A view of the same bytes. */
export function keyIn(database: number, key: Uint8Array): Uint8Array {
  const placed = new DatabaseKey(key.buffer as ArrayBuffer, key.byteOffset, key.length);
  placed.database = database;
  return placed;
}

/** The arguments with the keys at these positions in the database, unless they name one already. */
export function argsIn(
  database: number,
  args: readonly Uint8Array[],
  positions: readonly number[],
): readonly Uint8Array[] {
  if (database === 0) return args;
  const placed = [...args];
  for (const at of positions) if (!namesDatabase(args[at]!)) placed[at] = keyIn(database, args[at]!);
  return placed;
}

/** Reasons for a command's `cannotMerge`: why a keyspace that merges refuses it, and what to do instead. */

export const because = (why: string, instead?: string): string =>
  `${why}; ${instead === undefined ? "" : `${instead}, or `}use a raft keyspace`;

export const CANNOT_MERGE = {
  unsupported: because("keyspaces that merge do not support it"),
  first: because("it would succeed on both sides of a partition"),
  previous: because("both sides of a partition would return the same old value", "GET first"),
  takes: because("both sides of a partition would take the same element", "SRANDMEMBER and then SREM"),
  part: because("it changes part of a value that may be replaced concurrently", "SET the new value"),
  moves: because("its source may change concurrently", "read, then write the result"),
  sessions: because("sessions need ordered requests"),
  floats: (whole: string): string =>
    because("floating-point sums depend on the order of additions", `count in a smaller unit with ${whole}`),
} as const;

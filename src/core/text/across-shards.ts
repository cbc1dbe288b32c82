/** What programs notice when a keyspace goes from one shard to several. */
export const ACROSS_SHARDS =
  "Across shards, scripts fail, and transactions and pipelines cost several times as much. Keys with the same {tag} stay together.";

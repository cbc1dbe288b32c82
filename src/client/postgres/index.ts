/** `kvorum/postgres`: combines queues and locks with PostgreSQL transactions. See docs/guides/postgres.md. */
export { Fences } from "./fences.ts";
export { type Effect, Inbox, type InboxOptions, type Recorded } from "./inbox.ts";
export { Outbox, type OutboxStats, type RowOptions } from "./outbox.ts";
export type { Relay, RelayOptions } from "./relay.ts";
export type { Queryable, TableOptions } from "./sql.ts";

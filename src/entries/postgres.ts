/** `kvorum-client/postgres`: combines queues and locks with PostgreSQL transactions. See docs/guides/postgres.md. */
export { Fences } from "../client/postgres/fences.ts";
export { type Effect, Inbox, type InboxOptions, type Recorded } from "../client/postgres/inbox.ts";
export { Outbox, type OutboxStats, type RowOptions } from "../client/postgres/outbox.ts";
export type { Relay, RelayOptions } from "../client/postgres/relay.ts";
export type { Queryable, TableOptions } from "../client/postgres/sql.ts";

/** The console's access to the HTTP API. */

export * from "./client.ts";
export * from "./event-parser.ts";
export * from "./events.ts";
export * from "./queries.ts";
export * from "./session.ts";

/** `kvorum-client`: the typed client. */
export * from "./client-exports.ts";
export { connect, type ConnectOptions } from "../client/socket/connect.ts";

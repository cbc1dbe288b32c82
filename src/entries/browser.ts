/** `kvorum-client` in web pages: a browser reaches the nodes by HTTP only. */
export * from "./client-exports.ts";
export {
  connectByWeb as connect,
  type WebConnectOptions as ConnectOptions,
} from "../client/socket/connect-web.ts";

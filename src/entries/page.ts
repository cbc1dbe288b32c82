/** `kvorum-client/page`: the client with which a web page reaches objects through a gateway. */
export type { Present } from "../objects/protocol/messages.ts";
export type { LiveStatus } from "../client/watch/status.ts";
export { connectPage } from "../objects/page/connect.ts";
export { PageError } from "../objects/page/errors.ts";
export { keepCalls } from "../objects/page/kept/keep-calls.ts";
export type { KeepOptions, RestoredCall } from "../objects/page/kept/outbox.ts";
export type { OpenSocket, PageClock, PageOptions, Persistence } from "../objects/page/options.ts";
export type {
  ObjectSnapshot,
  Page,
  PageCalls,
  PageKeyspace,
  PageObject,
  PageSnapshot,
  PageView,
  ReplyStream,
  ViewOf,
  ViewSnapshot,
} from "../objects/page/types.ts";

/** `kvorum-client/gateway`: what a server needs to let web pages reach its objects. */
export { PublicError } from "../objects/classes/public-error.ts";
export { type Gateway, gateway } from "../objects/gateway/gateway.ts";
export { type NextGateway, nextGateway, type NextOptions } from "../objects/gateway/next.ts";
export type { AsVisitor, VisitedObject } from "../objects/gateway/as-visitor.ts";
export type { GatewayStatus } from "../objects/gateway/connections.ts";
export { paged } from "../objects/gateway/named-views.ts";
export type {
  Exposure,
  GatewayLimits,
  GatewayOptions,
  LoginRequest,
  Paged,
  Shapes,
  Visitor,
} from "../objects/gateway/options.ts";
export type { PresenceOptions } from "../objects/gateway/presence/contract.ts";
export type { Handshake, PageSocket, SocketListener } from "../objects/gateway/socket.ts";

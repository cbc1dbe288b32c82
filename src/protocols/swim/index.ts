/** Peer-to-peer membership: SWIM with Lifeguard. */
export { decodeSwimMessage, encodeSwimMessage } from "./codec.ts";
export type { MemberStatus, SwimEffect, SwimEvent, SwimInput, SwimTimer } from "./messages.ts";
export { DEFAULT_SWIM_OPTIONS } from "./options.ts";
export type { SwimOptions } from "./options.ts";
export { Swim } from "./swim.ts";

/** Reply slots, which keep a connection's replies in request order, whenever they become ready. */
import type { Output, RespVersion } from "./writer.ts";

/** A reply's position among the replies of its connection. */
export interface Slot {
  readonly version: RespVersion;
  readonly silent: boolean;
  answered: boolean;
  reply: Output;
  /** Bytes of the request, while it is unanswered; then of the reply. */
  bytes: number;
  /** Owned by `SlotQueue`. */
  nextSlot: Slot | undefined;
}

export class Answer implements Slot {
  readonly answered = true;
  readonly version: RespVersion;
  readonly silent: boolean;
  readonly reply: Output;
  readonly bytes: number;
  nextSlot: Slot | undefined;
  constructor(reply: Output, version: RespVersion, silent: boolean, bytes: number) {
    this.reply = reply;
    this.version = version;
    this.silent = silent;
    this.bytes = bytes;
  }
}

/** Sends nothing itself: `reached` is called when all replies before it have been written. */
export class Marker extends Answer {
  readonly reached: () => void;
  constructor(bytes: number, reached: () => void) {
    super(null, 2, true, bytes);
    this.reached = reached;
  }
}

/** The slot of a delayed reply that arrives before any later command is processed. */
export class LaterSlot implements Slot {
  answered = false;
  reply: Output = null;
  version: RespVersion;
  readonly silent: boolean;
  bytes: number;
  nextSlot: Slot | undefined;
  constructor(version: RespVersion, silent: boolean, bytes: number) {
    this.version = version;
    this.silent = silent;
    this.bytes = bytes;
  }
}

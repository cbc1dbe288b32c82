/** What the fan-out and its listeners know of each other, beside the messages. */
import { GUARANTEES, guaranteeOf } from "./guarantees.ts";

/** Whether an interruption of this kind concerns the channel: all do, except those of another guarantee. */
export const concerns = (kind: string, channel: Uint8Array): boolean =>
  kind === guaranteeOf(channel) || !GUARANTEES.some((other) => other === kind);

/** One message under one subscribed name or pattern, for all of its listeners. */
export class ChannelDelivery {
  readonly channel: Uint8Array;
  readonly message: Uint8Array;
  readonly pattern: Uint8Array | null;
  readonly #encoders: unknown[] = [];
  readonly #encoded: unknown[] = [];

  constructor(channel: Uint8Array, message: Uint8Array, pattern: Uint8Array | null) {
    this.channel = channel;
    this.message = message;
    this.pattern = pattern;
  }

  /** Calls each encoder once, and gives its result to all listeners that pass the same function. */
  encoded<Form>(encode: (delivery: ChannelDelivery) => Form): Form {
    const encoders = this.#encoders;
    for (let at = 0; at < encoders.length; at++)
      if (encoders[at] === encode) return this.#encoded[at] as Form;
    const form = encode(this);
    encoders.push(encode);
    this.#encoded.push(form);
    return form;
  }
}

/** The connection behind one or more listeners. */
export interface Outlet {
  /** What waits for the client to read it; 0 once the connection is closed. */
  readonly unsentBytes: number;
  /** Grows with what the client has read, also within one large message. */
  readonly takenBytes: number;
  /** Whether the bytes wait for this node to write them, and not for the client. */
  readonly awaitsTurn?: boolean;
  /** With more unsent bytes than this, the next message should wait. */
  readonly congestedAt: number;
  /** Whether it takes a message without copying it, and spreads its own writes over turns. */
  readonly isShared: boolean;
}

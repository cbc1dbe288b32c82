/** How far each open channel to an object has got, so that no message runs twice (../schedule/SPEC.md). */
import type { ChannelIdentity, Delivery } from "../../classes/receiver.ts";
import type { ErrorRecord } from "../../state/errors.ts";
import { withoutFrames } from "../../state/calls/frames.ts";
import { type Records, recordsIn } from "../base/records.ts";
import type { StoredFields } from "../base/fields.ts";
import type { Verdict } from "./wire.ts";

/** Further senders wait, and keep their messages. */
const MAX_CHANNELS = 16_384;
/** Bounds the record of a channel, which has the errors of one window of messages. */
const MAX_ERROR_LENGTH = 500;
/** Only so many of those errors keep their frames, for a sender whose answer was lost. */
const MAX_STACKS = 2;
/** In the place of an origin. */
const HORIZON = "";

interface Sender {
  readonly last: number;
  /** The errors of the refused messages that the sender has not acknowledged. */
  readonly errors: readonly (readonly [sequence: number, error: ErrorRecord])[];
}

export class ChannelInbox {
  readonly #records: Records;
  readonly #senders = new Map<string, Sender>();
  /** The highest stamp of a released channel. */
  horizon = 0;

  constructor(records: Records, stored: StoredFields) {
    this.#records = records;
    for (const [origin, record] of recordsIn<Sender | number>(stored, "sender")) {
      if (typeof record === "number") this.horizon = record;
      else this.#senders.set(origin, record);
    }
  }

  get isEmpty(): boolean {
    return this.#senders.size === 0;
  }

  /** Null if the message is to run. `floor` covers the channels of a hash that has expired. */
  verdictOn({ origin, sequence, acknowledged, stamp, mayPass }: Delivery, floor: number): Verdict | null {
    const sender = this.#senders.get(origin);
    if (sender === undefined) {
      const horizon = Math.max(this.horizon, floor);
      if (stamp <= horizon) return { kind: "too-old", horizon };
      if (this.#senders.size >= MAX_CHANNELS)
        return { kind: "later", code: "overloaded", problem: `${MAX_CHANNELS} objects are sending to it.` };
    } else if (sequence <= sender.last) {
      const error = sender.errors.find(([refused]) => refused === sequence)?.[1];
      const isLast = sequence === sender.last;
      return error === undefined ? { kind: "done" } : { kind: "refused", error, isLast };
    } else if (mayPass !== true && acknowledged <= sender.last && sender.errors.at(-1)?.[0] === sender.last)
      return { kind: "later", code: "overloaded", problem: "An earlier message was refused." };
    // A receiver that was restored from a backup goes on with what the sender still has.
    if (sequence === Math.max((sender?.last ?? 0) + 1, acknowledged)) return null;
    return { kind: "later", code: "overloaded", problem: "An earlier message has yet to arrive." };
  }

  /** Notes that a message has run, or has been refused. */
  add({ origin, sequence, acknowledged }: Delivery, thrown: ErrorRecord | null): Verdict {
    const errors = this.#senders.get(origin)?.errors.filter(([refused]) => refused >= acknowledged) ?? [];
    const error = thrown === null ? null : shortened(thrown);
    if (error !== null) {
      const older = errors.at(-MAX_STACKS);
      if (older !== undefined) errors[errors.length - MAX_STACKS] = [older[0], withoutFrames(older[1])];
      errors.push([sequence, error]);
    }
    const sender = { last: sequence, errors };
    this.#senders.set(origin, sender);
    this.#records.put("sender", origin, sender);
    return error === null ? { kind: "done" } : { kind: "refused", error, isLast: true };
  }

  release({ origin, stamp }: ChannelIdentity): void {
    if (!this.#senders.delete(origin)) return;
    this.horizon = Math.max(this.horizon, stamp);
    this.#records.remove("sender", origin);
    this.#records.put("sender", HORIZON, this.horizon);
  }
}

const shortened = ({
  name,
  message,
  code,
  refused,
  frames,
  hasWritten,
  passedBy,
}: ErrorRecord): ErrorRecord => ({
  name,
  message: message.slice(0, MAX_ERROR_LENGTH),
  ...(code !== undefined && { code }),
  ...(refused !== undefined && { refused }),
  ...(frames !== undefined && { frames }),
  ...(hasWritten && { hasWritten }),
  ...(passedBy && { passedBy }),
});

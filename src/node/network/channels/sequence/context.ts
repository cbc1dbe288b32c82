/** What the sequence gets from its node, and the limits that its parts share. */
import type { NodeId } from "../../../../core/ids.ts";
import type { Millis } from "../../../../core/replication/machine.ts";
import type { Clock } from "../../../../core/world.ts";
import type { Position } from "../../../../protocols/broadcast/index.ts";
import type { Message } from "./messages.ts";

/** This node's subscribers. */
export interface Audience {
  deliver(channel: Uint8Array, message: Uint8Array, position: Position): void;
  /** Calls back once they have all earlier messages. */
  after(done: () => void): void;
  /** They miss messages at this point: so many, as far as is known. */
  miss(count: number): void;
  isEmpty(): boolean;
}

export interface SequenceContext {
  readonly self: NodeId;
  readonly incarnation: number;
  readonly clock: Clock;
  /** For how long a caller waits at a node that is cut off, or has no sequencer. */
  readonly timeout: Millis;
  readonly audience: Audience;
  /** The term of the system group, and its leader if that is known. */
  leadership(): { readonly term: number; readonly leader: NodeId | null };
  /** Ends the quiescence of the system group, in which nobody would miss a stalled leader for seconds. */
  wake(): void;
  voters(): readonly NodeId[];
  isMember(node: NodeId): boolean;
  isUp(node: NodeId): boolean;
  /** It has been much slower than a majority for seconds. */
  givesWay(node: NodeId): boolean;
  isCutOff(): boolean;
  roundTrip(): Millis;
  /** May be lost. */
  send(to: NodeId, message: Message): void;
}

/** Waiting is counted in ticks, so that a pause of this process is not taken for the silence of others. */
export const TICK_MS = 200;

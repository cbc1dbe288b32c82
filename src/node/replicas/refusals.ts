/** What a replica does about the writes that it has refused as damaged (cluster/repair/SPEC.md, "Refused writes"). */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { MAY_BE_DONE, NOT_DONE } from "../../core/errors.ts";
import type { RecordWriter } from "../../core/records.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { Clock } from "../../core/world.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import { internalCallOf } from "../../data/shard/internal-call.ts";
import type { Advanced } from "../../data/shard/ranges/slots.ts";

/** Each replica has its own note, so comparisons leave this space out. */
export const NOTE_SPACE = "n";
export const NOTE_ID = "k";
const MAX_NOTED = 100;
/** How many more command numbers another replica may have used, for the rest of a script that failed here. */
const NUMBER_MARGIN = 2 ** 14;
const RETRY_MS = 1000;

interface Host {
  readonly clock: Clock;
  ask(call: CommandCall, done: (reply: Reply) => void): void;
}

export interface Refusal {
  /** The command's keys, as its error names them. */
  readonly keys: string;
  /** The shard's command number before the first such refusal. */
  readonly after: number;
}

export class Refusals {
  /** Since the replicas were last found equal. */
  noted: readonly Refusal[] = [];
  readonly #records: RecordWriter;
  readonly #host: Host;
  /** The command number before the latest refusal, until all replicas continue from one number again. */
  #unaligned: number | null = null;

  constructor(records: RecordWriter, host: Host) {
    this.#records = records;
    this.#host = host;
  }

  load(): void {
    const note = this.#records.get(NOTE_SPACE, NOTE_ID);
    this.noted = note === undefined ? [] : (JSON.parse(binaryString(note)) as Refusal[]);
  }

  close(): void {
    this.#unaligned = null;
  }

  /** Call as part of the entry that has refused them. */
  add(refused: readonly string[], after: number): void {
    for (const keys of refused) {
      if (this.noted.length === MAX_NOTED || this.noted.some((each) => each.keys === keys)) continue;
      this.noted = [...this.noted, { keys, after }];
      this.#records.put(NOTE_SPACE, NOTE_ID, binaryBytes(JSON.stringify(this.noted)));
    }
    if (this.#unaligned === null) this.#host.clock.defer(() => this.#align(after));
    this.#unaligned = after;
  }

  /** Raises the command numbers of all replicas to one value, since versions derive from them. */
  #align(reached: number): void {
    const covered = this.#unaligned;
    if (covered === null) return;
    const target = Math.max(reached, covered) + NUMBER_MARGIN;
    this.#host.ask(internalCallOf(".slot-advance", [target]), (reply) => {
      if (reply instanceof Failure)
        return void this.#host.clock.setTimer(RETRY_MS, () => this.#align(reached));
      const [number] = reply as Advanced;
      if (number > target || this.#unaligned !== covered) this.#align(number);
      else this.#unaligned = null;
    });
  }
}

/**
 * An intact replica may have done what this one has refused. The text is corrected only for sending, because
 * replicas of all releases must store the same replies.
 */
export function withDoubt(reply: Reply): Reply {
  if (Array.isArray(reply)) return reply.map(withDoubt);
  return reply instanceof Failure && reply.message.includes("DAMAGED ")
    ? new Failure(reply.message.replace(NOT_DONE, MAY_BE_DONE), reply.code)
    : reply;
}

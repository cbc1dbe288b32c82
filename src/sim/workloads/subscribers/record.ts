/** What publishers and subscribers have seen, for `checkers/features/subscriptions.ts`. */
import { KvorumError } from "../../../core/errors.ts";
import type { ChannelHistory, Publication, Stretch } from "../../checkers/features/subscriptions.ts";
import type { Recorder } from "../objects/recorder.ts";

type Planned = Pick<Publication, "channel" | "connection" | "isTooLarge" | "label">;

export class ChannelRecord {
  readonly #recorder: Recorder;
  readonly #publications: Publication[] = [];
  readonly #stretches: Stretch[] = [];
  /** Each subscriber's last stretch, by the name of its process. */
  readonly #latest = new Map<string, Stretch | null>();
  #steps = 0;

  constructor(recorder: Recorder) {
    this.#recorder = recorder;
  }

  /** `send` begins at once, and rejects with a `KvorumError`. Resolves to whether the message was acknowledged. */
  async publish(planned: Planned, send: (id: number) => Promise<unknown>): Promise<boolean> {
    const { channel, connection } = planned;
    const id = this.#recorder.nextId();
    const label = `${planned.label} of ${connection} at ${this.#time}`;
    const publication: Publication = { ...planned, id, label, begun: ++this.#steps, outcome: "info" };
    this.#publications.push(publication);
    await this.#recorder.call({ session: connection, f: "publish", key: channel, value: id }, async () => {
      try {
        await send(id);
        publication.outcome = "ok";
        publication.acknowledged = ++this.#steps;
      } catch (error) {
        if (!(error instanceof KvorumError)) throw error;
        publication.outcome = error.definite ? "fail" : "info";
        publication.error = error.message;
        // The recorder takes `bad-request` for a mistake of the workload.
        throw planned.isTooLarge ? new KvorumError("too-large") : error;
      }
      return null;
    });
    return publication.outcome === "ok";
  }

  /** A subscriber's process has started. What it has heard in an earlier life is cut short. */
  start(process: string): void {
    this.#latest.set(process, null);
  }

  /** Begins a stretch, and ends the one before. */
  confirm(process: string, how: string, channels: readonly string[]): void {
    this.tell(process);
    const subscriber = `${process} (${how}, since ${this.#time})`;
    const stretch: Stretch = { subscriber, channels, confirmed: ++this.#steps, heard: [], end: null };
    this.#stretches.push(stretch);
    this.#latest.set(process, stretch);
  }

  hear(process: string, channel: string, id: number): void {
    const stretch = this.#latest.get(process);
    if (stretch) stretch.heard.push({ id, channel, at: ++this.#steps });
    else this.#recorder.refuse(channel, `${process} has heard message ${id} outside of a subscription`);
  }

  tell(process: string): void {
    const stretch = this.#latest.get(process);
    if (stretch) stretch.end = "told";
    this.#latest.set(process, null);
  }

  get isEverybodySubscribed(): boolean {
    return [...this.#latest.values()].every((stretch) => stretch !== null);
  }

  /** Of these channels. `isOver`: the subscribers that are listening now must have heard everything. */
  history(channels: readonly string[], isOver: boolean): Pick<ChannelHistory, "publications" | "stretches"> {
    const lasting = new Set(isOver ? this.#latest.values() : []);
    return {
      publications: this.#publications.filter(({ channel }) => channels.includes(channel)),
      stretches: this.#stretches
        .filter((stretch) => channels.includes(stretch.channels[0]!))
        .map((stretch) => (lasting.has(stretch) ? { ...stretch, end: "lasted" } : stretch)),
    };
  }

  get #time(): string {
    return `${this.#recorder.now.toFixed(1)} ms`;
  }
}

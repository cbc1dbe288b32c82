/**
 * Publishes and listens at the nodes of a simulated cluster, and writes down what a checker of broadcast
 * wants to know.
 */
import { ERRORS } from "../../../core/errors.ts";
import { nodeId } from "../../../core/ids.ts";
import { Failure } from "../../../core/reply.ts";
import type { DeliveryLog, LogEvent } from "../../../protocols/broadcast/checkers.testkit.ts";
import type { Member } from "../../../protocols/broadcast/index.ts";
import type { Story } from "../../../sim/stories.testkit.ts";
import type { ChannelListener } from "../../api.ts";
import { ALL_GUARANTEES, type Guarantee } from "./guarantees.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export const bytes = (text: string): Uint8Array => encoder.encode(text);

interface Message {
  readonly from: Member;
  isRefused: boolean;
}

type Note = { readonly type: "published" | "delivered"; readonly content: string };

/** One membership of one node: from its start, or from when it came back. */
interface Membership {
  readonly member: Member;
  readonly isLate: boolean;
  readonly notes: Note[];
}

/** Listens at every node to one channel, and publishes there. */
export class Recorder {
  readonly #story: Story;
  readonly #channel: Uint8Array;
  readonly #messages = new Map<string, Message>();
  readonly #memberships = new Map<string, Membership[]>();
  readonly refusals: Failure[] = [];
  readonly interrupted: string[] = [];
  #contents = 0;
  #births = 0;

  constructor(story: Story, guarantee: Guarantee) {
    this.#story = story;
    this.#channel = bytes(`${guarantee}:news`);
  }

  /** A new process of the host listens. */
  listen(host: string, isLate = false): void {
    const memberships = this.#memberships.get(host) ?? [];
    this.#memberships.set(host, memberships);
    const begin = (late: boolean): number =>
      memberships.push({
        member: { node: nodeId(Number(host.slice(1))), since: ++this.#births },
        isLate: late,
        notes: [],
      });
    begin(isLate);
    const listener: ChannelListener = {
      onMessage: (_channel, message) =>
        memberships.at(-1)!.notes.push({ type: "delivered", content: decoder.decode(message) }),
      onInterrupted: (kind) => {
        // The membership goes on.
        if (kind === ALL_GUARANTEES) return;
        this.interrupted.push(host);
        begin(true);
      },
    };
    const { channels } = this.#story.host(host).node!;
    channels.subscribe(this.#channel, listener);
    channels.join(this.#channel, (failure) => {
      if (failure !== null) throw new Error(failure.message);
    });
  }

  publish(host: string): void {
    const content = `m${++this.#contents}`;
    const membership = this.#memberships.get(host)!.at(-1)!;
    const message: Message = { from: membership.member, isRefused: false };
    this.#messages.set(content, message);
    membership.notes.push({ type: "published", content });
    this.#story.host(host).node!.channels.publish(this.#channel, bytes(content), (outcome) => {
      if (!(outcome instanceof Failure) || !ERRORS[outcome.code!].definite) return;
      message.isRefused = true;
      this.refusals.push(outcome);
    });
  }

  /** What the present membership of the host's process has heard. */
  heard(host: string): readonly string[] {
    return this.#memberships
      .get(host)!
      .at(-1)!
      .notes.flatMap(({ type, content }) => (type === "delivered" ? content : []));
  }

  /** The logs of all memberships of these hosts, or only of the present ones. */
  logs(hosts: readonly string[], which: "all" | "present"): readonly DeliveryLog[] {
    const numbers = this.#numbers();
    return hosts.flatMap((host) => {
      const memberships = this.#memberships.get(host)!;
      return (which === "all" ? memberships : memberships.slice(-1)).map(({ member, isLate, notes }) => ({
        member,
        isLate,
        events: notes.flatMap((note) => this.#event(note, numbers)),
      }));
    });
  }

  /**
   * Numbers each member's messages in the order of publishing. A message without an answer (its process
   * crashed) may have been sent, and counts. A refused one gets no number: it must not be delivered.
   */
  #numbers(): ReadonlyMap<string, number> {
    const numbers = new Map<string, number>();
    const lasts = new Map<Member, number>();
    for (const [content, { from, isRefused }] of this.#messages) {
      if (isRefused) continue;
      const number = (lasts.get(from) ?? 0) + 1;
      lasts.set(from, number);
      numbers.set(content, number);
    }
    return numbers;
  }

  #event({ type, content }: Note, numbers: ReadonlyMap<string, number>): LogEvent[] {
    const { from } = this.#messages.get(content)!;
    const number = numbers.get(content) ?? 0;
    // `integrity` sees who delivers what was refused.
    if (type === "published") return number === 0 ? [] : [{ type, number, content }];
    return [{ type, from, number, content }];
  }
}

/** Carries messages, under the faults that are in force. What a node sends to itself meets none. */
import { chanceOf, CLIENT, type Exchange, type LinkFault } from "./plan.ts";
import { nameOf, namesOf, type Timeline } from "./timeline.ts";

export const LATENCY_MS = 5;
/** The time between exchanges, in which a node can send to itself and answer itself. That then takes 1 ms each. */
export const STEP_MS = 3;
/** For one fault. Copies are answered too, so without a bound they could multiply under a right solution. */
const MAX_COPIES = 100;
const REPLAYED = 10;

interface Packet {
  readonly from: number;
  readonly to: number;
  readonly text: () => string;
  readonly arrive: () => void;
}

interface Held {
  readonly packet: Packet;
  readonly since: number;
  hasArrived: boolean;
}

/** As opposed to a client's request, or a reply to it. */
const isMessage = ({ from, to }: Packet): boolean => from !== CLIENT && to !== CLIENT;

export class Network {
  /** When the last message that a fault has held back arrives. */
  lateUntil = 0;
  /** Of a message that meets no fault. At most `LATENCY_MS`. */
  latency = LATENCY_MS;
  readonly #timeline: Timeline;
  readonly #seed: number;
  readonly #faults = new Set<{ readonly fault: LinkFault; copies: number }>();
  readonly #partitions = new Set<readonly number[]>();
  /** By sender and receiver. */
  readonly #sent: Packet[][][] = [];
  readonly #listsArrivals: boolean;
  /** Set while messages are held back. */
  #held: Held[] | undefined;

  constructor(timeline: Timeline, seed: number, listsArrivals: boolean) {
    this.#listsArrivals = listsArrivals;
    this.#timeline = timeline;
    this.#seed = seed;
  }

  /** Returns the function that ends the fault. */
  disturb(fault: LinkFault): () => void {
    const active = { fault, copies: 0 };
    this.#faults.add(active);
    return () => void this.#faults.delete(active);
  }

  /** Loses all messages from some nodes to others. Returns the function that ends it. */
  cut(from: readonly number[], to: readonly number[]): () => void {
    const end = this.disturb({ kind: "lose", from, to, share: 1, lasts: Infinity, maxDelay: 0 });
    const tell = (what: string): void =>
      this.#timeline.sayFault(() => `messages from ${namesOf(from)} to ${namesOf(to)} ${what}`);
    tell("are lost from here on");
    return () => {
      end();
      tell("get through again");
    };
  }

  /** Cuts these nodes off from the others, though not from clients. Returns the function that ends it. */
  partition(nodes: readonly number[]): () => void {
    const subject = (): string => `${namesOf(nodes)} ${nodes.length === 1 ? "is" : "are"}`;
    this.#partitions.add(nodes);
    this.#timeline.sayFault(() => `${subject()} cut off${nodes.length > 1 ? " from the others" : ""}`);
    return () => {
      if (this.#partitions.delete(nodes)) this.#timeline.sayFault(() => `${subject()} connected again`);
    };
  }

  /** Holds back the messages between nodes. Returns the function that ends it, and loses those that are left. */
  hold(): () => void {
    this.#held = [];
    this.#timeline.sayFault(() => "messages between nodes are held back, except those listed");
    return () => {
      this.#held = undefined;
      this.#timeline.sayFault(() => "messages flow again, and those held back are lost");
    };
  }

  exchange({ sender, receiver, which, isAnswered }: Exchange): void {
    const all = this.#held ?? [];
    const release = (held: Held): void => {
      this.#arrive(held.packet, held.hasArrived ? "arrives again" : "arrives");
      held.hasArrived = true;
    };
    const earlier = all.length;
    const candidates = all.filter(
      ({ packet, hasArrived }) =>
        packet.from === sender && packet.to === receiver && hasArrived === (which === "copy"),
    );
    const chosen = candidates.at(which === "oldest" ? 0 : -1);
    // A phase can have several messages for one node, such as an accept and the news of the sender's own acceptance.
    for (const held of candidates) if (Math.abs(held.since - chosen!.since) < STEP_MS - 1) release(held);
    if (isAnswered) for (const held of all.slice(earlier)) if (held.packet.to === sender) release(held);
  }

  send(packet: Packet): void {
    const { from, to } = packet;
    const number = this.#sentOn(from, to).push(packet);
    if (this.#isCutOff(packet)) return;
    if (this.#held !== undefined && isMessage(packet) && from !== to)
      return void this.#held.push({ packet, since: this.#timeline.now(), hasArrived: false });
    if (this.#held !== undefined && from === to) return this.#carry(packet, 1);
    let { latency } = this;
    for (const active of this.#faults) {
      const { fault } = active;
      if (from === to || !fault.from.includes(from) || !fault.to.includes(to)) continue;
      const chance =
        chanceOf(this.#seed, fault.kind.length, from, to, this.#timeline.now(), number % 2) / fault.share;
      if (chance >= 1) continue;
      const late = LATENCY_MS + Math.ceil(chance * fault.maxDelay);
      if (fault.kind === "lose") return this.#say(packet, "is lost");
      if (fault.kind === "delay") latency = late;
      else if (++active.copies > MAX_COPIES) continue;
      else if (fault.kind === "duplicate") this.#carry(packet, late, "arrives again");
      else {
        const earlier = this.#sentOn(to, from);
        const old = earlier[Math.floor(Math.sqrt(chance) * earlier.length)];
        if (old !== undefined) this.#carry(old, 1 + (late % LATENCY_MS), "arrives as a late copy");
      }
    }
    if (latency > LATENCY_MS) this.#say(packet, `takes ${latency} ms`);
    this.#carry(packet, latency);
  }

  /** Lets the last messages of a link arrive now, the oldest last, even if they were lost or the link is cut. */
  replay(from: number, to: number): void {
    if (from === to) return;
    for (const old of this.#sentOn(from, to).slice(-REPLAYED).reverse())
      this.#arrive(old, "arrives as a late copy");
  }

  /** Lets a copy of each different message that a link has ever carried or lost arrive now, the oldest last. */
  replayAll(from: number, to: number): void {
    const different = new Map(this.#sentOn(from, to).map((packet) => [packet.text(), packet]));
    this.#timeline.sayFault(() => `late copies of all messages from ${nameOf(from)} reach ${nameOf(to)}`);
    for (const old of [...different.values()].reverse()) this.#arrive(old, "arrives as a late copy", true);
  }

  #sentOn(from: number, to: number): Packet[] {
    return ((this.#sent[from] ??= [])[to] ??= []);
  }

  #carry(packet: Packet, latency: number, remark?: string): void {
    if (latency > LATENCY_MS) this.lateUntil = Math.max(this.lateUntil, this.#timeline.now() + latency);
    this.#timeline.after(latency, () => {
      if (this.#isCutOff(packet)) return;
      const isListed = this.#listsArrivals && isMessage(packet);
      this.#arrive(packet, remark ?? "arrives", remark === undefined && !isListed);
    });
  }

  #arrive(packet: Packet, remark: string, isDetail = false): void {
    const timeline = this.#timeline;
    const outer = timeline.cause;
    this.#say(packet, remark, isDetail);
    timeline.cause = isMessage(packet) ? timeline.lines.at(-1) : undefined;
    // A violation leaves the cause set, for the verdict.
    packet.arrive();
    timeline.cause = outer;
  }

  #isCutOff(packet: Packet): boolean {
    if (!isMessage(packet)) return false;
    for (const side of this.#partitions)
      if (side.includes(packet.from) !== side.includes(packet.to)) {
        this.#say(packet, "is lost", true);
        return true;
      }
    return false;
  }

  #say({ from, to, text }: Packet, what: string, isDetail = false): void {
    this.#timeline.say(() => `${nameOf(from)} → ${nameOf(to)} ${what}: ${text()}`, isDetail);
  }
}

/**
 * Transcripts of three machines, in the form of ordered/transcript.testkit.ts. Ballots read round.node.
 *
 *   > do 1 k a b           node 1 is given commands for the key k (host.testkit.ts)
 *   > deliver [1>2 …]      the messages that are under way arrive, then all disks sync
 *   > settle [quietly]     until nothing is under way
 *   > drop [1>2 …] / delay 1>2 / release
 *   > advance 100 / timer 1 tick / down 3 / restart 1 / move 1 2 4 / slots
 */
import { binaryString } from "../../core/bytes.ts";
import { type NodeId, nodeId, requestId } from "../../core/ids.ts";
import {
  type Acceptors,
  aimedAt,
  everyAcceptor,
  firstAcceptors,
  moved,
} from "../../core/replication/per-key.ts";
import type { Ballot } from "./ballot.ts";
import { type Seen, type Surroundings, TestHost, wordLists } from "./host.testkit.ts";
import type { Effect, Message, Part, Timer, Value } from "./messages.ts";
import { DEFAULT_PAXOS_OPTIONS } from "./context.ts";

const ballotText = ({ round, node }: Ballot): string => (round === 0 ? "nothing" : `${round}.${node}`);

const valueText = (value: Value | null): string =>
  value === null
    ? ""
    : ` [${binaryString(value.content.bytes)}] marks(${value.marks.map(ballotText).join(" ")})`;

function partText({ body }: Part): string {
  const words: string[] = [body.type];
  if ("key" in body) words.push(body.key);
  if ("ballot" in body) words.push(ballotText(body.ballot));
  if ("accepted" in body) words.push(ballotText(body.accepted));
  if ("promised" in body) words.push(`for ${ballotText(body.promised)}`);
  if ("slots" in body) words.push(...body.slots.map(({ key, accepted }) => `${key}@${ballotText(accepted)}`));
  return words.join(" ") + ("value" in body ? valueText(body.value) : "");
}

interface Sent {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly message: Message;
}

class Stage implements Surroundings {
  readonly options = DEFAULT_PAXOS_OPTIONS;
  readonly interpreter = wordLists();
  lines: string[] = [];
  readonly #hosts = new Map<number, TestHost>();
  readonly #commands: string[] = [];
  readonly #delayed: Sent[] = [];
  #flying: Sent[] = [];
  #acceptors = firstAcceptors([1, 2, 3].map(nodeId));
  #now = 0;

  constructor() {
    this.#announce(this.#acceptors);
    this.#settle();
  }

  now(): number {
    return this.#now;
  }

  run({ id: from }: TestHost, effect: Effect<Seen>): void {
    if (effect.type === "send") {
      const { to, message, after } = effect;
      this.#flying.push({ from, to, message });
      const synced = after === undefined ? "" : " (synced)";
      this.lines.push(`${from}>${to} ${message.parts.map(partText).join("; ")}${synced}`);
    } else if (effect.type === "reply") {
      const { outcome, id } = effect;
      const answer = outcome.ok ? `[${outcome.result.words.join()}]` : outcome.error;
      this.lines.push(`${from} answers ${this.#commands[id - 1]}: ${answer}`);
    } else if (effect.type === "moved") {
      this.lines.push(`${from} reports the move of epoch ${effect.epoch}`);
      this.#acceptors = moved(this.#acceptors, effect.epoch);
    }
  }

  perform([verb, ...args]: readonly string[]): void {
    const host = this.#hosts.get(Number(args[0]))!;
    switch (verb) {
      case "do":
        return host.turn(
          ...args.slice(2).map((command) => {
            const id = requestId(this.#commands.push(command));
            return { type: "propose", id, key: args[1]!, command, deadline: this.#now + 5000 } as const;
          }),
        );
      case "deliver":
        return this.#deliver(args);
      case "settle":
        this.#settle();
        if (args.length > 0) this.lines = this.lines.filter((line) => line[1] !== ">");
        return;
      case "drop":
        return void this.#take(args);
      case "delay":
        return void this.#delayed.push(...this.#take(args));
      case "release":
        return void this.#flying.push(...this.#delayed.splice(0));
      case "advance":
        this.#now += Number(args[0]);
        return;
      case "timer":
        return host.turn({ type: "timer", timer: args[1] as Timer });
      case "down":
        this.#hosts.delete(host.id);
        return this.#hosts.forEach((other) => other.turn({ type: "unreachable", peer: host.id }));
      case "restart":
        return host.start(host.incarnation + 1);
      case "move":
        return this.#announce(aimedAt(this.#acceptors, args.map(Number).map(nodeId)));
      case "slots":
        return this.#hosts.forEach(({ id, slots }) => {
          const texts = [...slots].map(
            ([key, slot]) => `${key} ${ballotText(slot.accepted)}${valueText(slot.value)}`,
          );
          this.lines.push(`${id} has ${texts.join("; ") || "no slots"}`);
        });
      default:
        throw new Error(`a transcript has no command ${verb}`);
    }
  }

  #announce(acceptors: Acceptors): void {
    this.#acceptors = acceptors;
    for (const node of everyAcceptor(acceptors)) {
      if (!this.#hosts.has(node) && acceptors.joined[node] === acceptors.epoch) {
        this.#hosts.set(node, new TestHost(node, acceptors, this));
        this.#hosts.get(node)!.start(1);
      }
      this.#hosts.get(node)?.turn({ type: "acceptors", acceptors });
    }
  }

  #take(links: readonly string[]): readonly Sent[] {
    const taken = this.#flying.filter(
      ({ from, to }) => links.length === 0 || links.includes(`${from}>${to}`),
    );
    this.#flying = this.#flying.filter((sent) => !taken.includes(sent));
    return taken;
  }

  #deliver(links: readonly string[]): void {
    for (const { from, to, message } of this.#take(links))
      this.#hosts.get(to)?.turn({ type: "message", from, message });
    for (const host of this.#hosts.values()) host.sync();
  }

  #settle(): void {
    do this.#deliver([]);
    while (this.#flying.length > 0);
    for (const host of this.#hosts.values()) host.turn({ type: "acceptors", acceptors: this.#acceptors });
  }
}

/** Keeps commands and comments, and writes anew what the machines do. */
export function runTranscript(text: string): string {
  const stage = new Stage();
  const given = text.split("\n").filter((line) => !line.startsWith("  "));
  return given
    .flatMap((line) => {
      stage.lines = [];
      if (line.startsWith("> ")) stage.perform(line.slice(2).split(" "));
      return [line, ...stage.lines.map((each) => `  ${each}`)];
    })
    .join("\n");
}

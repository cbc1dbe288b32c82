/**
 * A socketless client for one command received over HTTP. It goes through the same dispatch, roles, limits
 * and statistics as any other.
 */
import { Socket } from "node:net";
import type { Reply } from "../../core/reply.ts";
import type { Args } from "../../data/engine/contract.ts";
import { failureReply } from "../../data/engine/failures.ts";
import type { Principal } from "../security/security.ts";
import type { Connection } from "./connection.ts";
import { type Output, Pushes, ReplyWriter } from "./writer.ts";
import { optionsByConsistency } from "./session/call-options.ts";

export interface SingleCommand {
  /** The name and the arguments. */
  readonly words: Args;
  readonly principal: Principal | null;
  readonly address: string;
  /** Ends the wait for the reply. */
  readonly signal: AbortSignal;
}

/** Hands the reply over as it is, so that a large one is never encoded. */
class ReplyTaker extends ReplyWriter {
  readonly #take: (reply: Reply) => void;

  constructor(take: (reply: Reply) => void) {
    super();
    this.#take = take;
  }

  override write(reply: Output): void {
    if (!(reply instanceof Pushes)) this.#take(reply);
  }

  override writePart(reply: Output): number {
    this.write(reply);
    return 0;
  }
}

const STOPPED = failureReply("timeout", "The command was not answered in time.");
const DISCONNECTED = failureReply(
  "unknown",
  "The node gave up on the command: its reply is too large, or the node is closing.",
);

export function runSingle(
  { words, principal, address, signal }: SingleCommand,
  connect: (socket: Socket, writer: ReplyWriter) => Connection,
): Promise<Reply> {
  const socket = Object.defineProperty(new Socket(), "remoteAddress", { value: address });
  return new Promise<Reply>((done) => {
    const connection = connect(socket, new ReplyTaker(done));
    connection.principal = principal;
    connection.name = "http";
    // Later HTTP reads have to see what it writes.
    connection.callOptions = optionsByConsistency(undefined);
    socket.once("close", () => done(DISCONNECTED));
    // A blocking pop that has just taken an element still returns it.
    signal.addEventListener("abort", () => connection.blocked.unblock(STOPPED) || done(STOPPED));
    const bytes = words.reduce((sum, { length }) => sum + length, 0);
    connection.onCommand(words[0]!, 0, words[0]!.length, words.slice(1), bytes);
  }).finally(() => socket.destroy());
}

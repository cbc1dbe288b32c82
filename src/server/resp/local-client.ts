/**
 * A socketless client for the commands of one HTTP request. It goes through the same dispatch, roles, limits
 * and statistics as any other.
 */
import { Socket } from "node:net";
import type { Reply } from "../../core/reply.ts";
import type { Args } from "../../data/engine/contract.ts";
import { failureReply } from "../../data/engine/failures.ts";
import type { Outlet } from "../../node/network/channels/delivery.ts";
import type { Principal } from "../security/security.ts";
import type { RespConnection } from "./connection.ts";
import { ARGUMENT_OVERHEAD } from "../options/heap.ts";
import { excessOf } from "./parser.ts";
import { type Output, Pushes, ReplyWriter, replyBytes } from "./writer.ts";
import { optionsByConsistency } from "./session/call-options.ts";

export interface LocalClient {
  /** At least one. Each is a name and its arguments. */
  readonly commands: readonly Args[];
  readonly principal: Principal | null;
  readonly address: string;
  /** Ends the wait for the replies. */
  readonly signal: AbortSignal;
  /** Takes the messages of a subscription, which gets a reply only when it fails or ends. */
  readonly listener?: LocalListener | undefined;
}

export interface LocalListener extends Pick<Outlet, "unsentBytes" | "takenBytes"> {
  /** All listeners of a message get the same array. */
  hear(message: readonly Reply[]): void;
}

/** Hands replies over as they are, so that a large one is never encoded. */
class ReplyTaker extends ReplyWriter {
  readonly #take: (reply: Output) => void;

  constructor(take: (reply: Output) => void) {
    super();
    this.#take = take;
  }

  override write(reply: Output): void {
    this.#take(reply);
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

/** Resolves with one reply for each command. */
export function runLocally(
  { commands, principal, address, signal, listener }: LocalClient,
  connect: (socket: Socket, writer: ReplyWriter) => RespConnection,
): Promise<readonly Reply[]> {
  const socket = Object.defineProperty(new Socket(), "remoteAddress", { value: address });
  // A dismissed connection ends its socket, which would wait for ever to be connected first.
  socket._final = () => socket.destroy();
  return new Promise<readonly Reply[]>((done) => {
    const replies: Reply[] = [];
    let bytes = 0;
    const end = (rest: Reply): void =>
      done(commands.map((_, i) => (i < replies.length ? replies[i]! : rest)));
    const take = (reply: Output): void => {
      if (reply instanceof Pushes) {
        for (const message of reply.messages) listener?.hear(message);
        return;
      }
      // All replies are held until the last one.
      if (replies.length > 0) bytes += replyBytes(replies.at(-1)!);
      if (bytes > connection.server.options.maxPipelinedBytes) end(DISCONNECTED);
      else if (replies.push(reply) === commands.length) done(replies);
    };
    const connection: RespConnection = connect(socket, new ReplyTaker(take));
    connection.principal = principal;
    // The HTTP request has waited for its turn, which is enough for one command.
    if (commands.length > 1) connection.quota = connection.server.security.quotaOf(principal);
    connection.name = "http";
    connection.subscriberOutput.onward = listener ?? null;
    // Later HTTP reads have to see what it writes.
    connection.callOptions = optionsByConsistency(undefined);
    socket.once("close", () => end(DISCONNECTED));
    // A blocking pop that has just taken an element still returns it.
    signal.addEventListener("abort", () => {
      if (commands.length > 1 || !connection.blocked.unblock(STOPPED)) end(STOPPED);
    });
    for (const words of commands) {
      const size = words.reduce((sum, { length }) => sum + length + ARGUMENT_OVERHEAD, 0);
      const longest = words.reduce((most, { length }) => Math.max(most, length), 0);
      const excess = excessOf(connection.server.options, longest, size);
      if (excess === null) connection.onCommand(words[0]!, 0, words[0]!.length, words.slice(1), size);
      else connection.onOversized(excess);
    }
  }).finally(() => socket.destroy());
}

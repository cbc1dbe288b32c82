/**
 * HTTP at a gateway of 0.4.0, which takes each request for a connection of its own. One request follows all open
 * objects, and each call has one. When any of them breaks, the socket closes.
 */
import type { GatewayMessage, Hello, Open, PageMessage } from "../../protocol/messages.ts";
import type { Socket, SocketEvents } from "../../page/options.ts";
import { endedEarly, linesOf, post } from "../../page/post.ts";
import type { Runtime } from "../../page/runtime.ts";

/** Such a gateway does not know the newer content type. This socket also reads why a request is refused. */
export const REFUSALS = [400, 403, 415];
/** Such a gateway does not wait for the reader of a stream. */
export const MAX_UNREAD_ITEMS = 10_000;

export function requestSocket(url: string, listener: SocketEvents, runtime: Runtime): Socket {
  let hello: Hello;
  let visitor: string | undefined;
  const opens = new Map<number, Open>();
  /** By the sequence number of their call; 0 for the one that follows the objects. */
  const requests = new Map<number, AbortController>();
  /** For each object: resolves when its last call has begun to run, so that the next cannot overtake it. */
  const turns = new Map<string, Promise<void>>();

  async function ask(
    id: number,
    messages: PageMessage[],
    turn?: Promise<void>,
    onBegun?: () => void,
  ): Promise<void> {
    const request = new AbortController();
    const { signal } = request;
    let isSettled = false;
    const isPassedOn = (message: GatewayMessage): unknown => {
      if (message.type === "closed") opens.delete(message.id);
      if ("sequence" in message) {
        isSettled = message.type !== "item";
        onBegun!();
      }
      return message.type !== "welcome" || (!visitor && (visitor = message.visitor));
    };
    requests.set(id, request);
    try {
      await turn;
      const again = visitor && { token: await runtime.logins.token(), visitor };
      // The request may reach a newer gateway, which has to answer as the older one does.
      const body = JSON.stringify([{ ...hello, ...again, revision: 0 }, ...messages]);
      const response = await post(runtime, url, "application/json", { body, signal });
      for await (const line of linesOf(response))
        if (!signal.aborted)
          listener.onMessage(JSON.stringify((JSON.parse(line) as GatewayMessage[]).filter(isPassedOn)));
      if (id ? !isSettled : !visitor || opens.size > 0) throw endedEarly(response);
    } catch (error) {
      if (!signal.aborted) listener.onClose(error);
    }
    if (id) requests.delete(id);
    onBegun?.();
  }

  return {
    send(frame) {
      let isFollowingAnew = false;
      for (const message of JSON.parse(frame) as PageMessage[]) {
        const { type } = message;
        if (type === "hello") hello = message;
        if (type === "open") opens.set(message.id, message);
        if (type === "close") opens.delete(message.id);
        if (type === "cancel") requests.get(message.sequence)?.abort();
        if (type === "call") {
          const key = JSON.stringify([message.keyspace, message.name]);
          turns.set(
            key,
            new Promise((onBegun) => void ask(message.sequence, [message], turns.get(key), onBegun)),
          );
        }
        // Without a request there are no pings, and the page would take the gateway for silent.
        isFollowingAnew ||= type === "pong" ? opens.size === 0 : /hello|open|close|token/.test(type);
      }
      if (!isFollowingAnew) return;
      requests.get(0)?.abort();
      void ask(0, [...opens.values()]);
    },
    close: () => requests.forEach((request) => request.abort()),
  };
}

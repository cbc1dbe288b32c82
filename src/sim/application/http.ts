/**
 * One HTTP request on a line of its own: the browser's `fetch` at one end, and a proxy before the gateway at the
 * other.
 */
import type { Clock } from "../../core/world.ts";
import type { Gateway } from "../../objects/gateway/gateway.ts";
import type { Socket, SocketEvents } from "../../objects/page/options.ts";
import type { Acceptor } from "./line.ts";

/** Envoy's default for a whole response, whatever it carries. */
export const PROXY_TIMEOUT_MS = 15_000;

interface SentRequest {
  readonly url: string;
  readonly method: string;
  readonly headers: Record<string, string>;
  readonly body: string | null;
}

/** The head, a piece of the body, or its end. A line that closes before the end has cut the response. */
type ResponsePart = ResponseInit | string | null;

export function fetchOver(
  dial: (events: SocketEvents) => Socket,
  url: string,
  { method = "GET", headers, body = null, signal }: RequestInit,
): Promise<Response> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    let controller: ReadableStreamDefaultController<Uint8Array>;
    const end = (): void => {
      signal?.removeEventListener("abort", abort);
      line.close();
    };
    const fail = (error: unknown): void => {
      end();
      reject(error);
      controller.error(error);
    };
    const abort = (): void => fail(signal!.reason);
    const stream = new ReadableStream<Uint8Array>({ start: (own) => void (controller = own), cancel: end });
    const line = dial({
      onOpen: () => undefined,
      onMessage(frame) {
        const part = JSON.parse(frame) as ResponsePart;
        if (typeof part === "string") controller.enqueue(new TextEncoder().encode(part));
        else if (part !== null) resolve(new Response(part.status === 204 ? null : stream, part));
        else {
          end();
          controller.close();
        }
      },
      onClose: () => fail(new TypeError("Failed to fetch")),
    });
    signal?.addEventListener("abort", abort);
    line.send(JSON.stringify({ url, method, headers: Object.fromEntries(new Headers(headers)), body }));
  });
}

/** `onLine` gets each line of the response, and its number from 0. */
export const proxyOf = (
  gateway: Pick<Gateway, "fetch">,
  clock: Pick<Clock, "setTimer">,
  onLine: (line: string, number: number) => void,
): Acceptor => ({
  accept(socket, handshake) {
    const timeout = clock.setTimer(PROXY_TIMEOUT_MS, () => socket.close());
    const gone = new AbortController();
    const send = (part: ResponsePart): void => socket.send(JSON.stringify(part));
    const forward = async ({ url, headers, ...sent }: SentRequest): Promise<void> => {
      const all = { ...(handshake.headers as SentRequest["headers"]), ...headers };
      const request = new Request(url, { ...sent, headers: all, signal: gone.signal });
      // A request that is garbage no longer follows its signal, so this listener holds it.
      gone.signal.addEventListener("abort", () => request);
      const { status, headers: answered, body } = await gateway.fetch(request);
      send({ status, headers: [...answered] });
      const reader = body?.getReader();
      const cancel = (): void => void reader?.cancel();
      if (gone.signal.aborted) return cancel();
      gone.signal.addEventListener("abort", cancel);
      let lines = 0;
      for (let read = await reader?.read(); read?.done === false; read = await reader!.read()) {
        const text = new TextDecoder().decode(read.value as Uint8Array);
        for (const line of text.split("\n")) if (line !== "") onLine(line, lines++);
        send(text);
      }
      send(null);
    };
    return {
      onFrame: (frame) => void forward(JSON.parse(frame) as SentRequest),
      onDrain: () => undefined,
      onClose() {
        timeout.cancel();
        gone.abort();
      },
    };
  },
});

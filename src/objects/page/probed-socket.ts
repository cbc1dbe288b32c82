/**
 * Firefox delays a new WebSocket the longer, the more have failed in any tab, by up to a minute. Plain requests are
 * not counted, so there a page waits for the gateway to answer one before it opens its next WebSocket.
 */
import type { OpenSocket, PageClock, Socket } from "./options.ts";

/** Firefox forgets failures after a good minute without one. */
const MAX_PAUSE_MS = 70_000;

export function probedSocket(open: OpenSocket, clock: PageClock): OpenSocket {
  // A proxy or a security policy may let only WebSockets through. Until a probe has been answered, WebSockets are
  // therefore tried without one: after growing pauses, and without any once a WebSocket has opened.
  let hasAnswered = false;
  let hasOpened = false;
  let attempts = 0;
  let nextAttemptAt = 0;
  return (url, listener) => {
    const request = new AbortController();
    let socket: Socket | undefined;
    // A gateway that takes pages answers 405. A proxy without one may answer anything, also 404.
    const probe = (): Promise<boolean> =>
      fetch(url.replace(/^ws/, "http"), {
        method: "HEAD",
        credentials: "include",
        signal: request.signal,
      }).then(
        ({ status }) => status === 405 && (hasAnswered = true),
        () => false,
      );
    const onOpen = (): void => {
      hasOpened = true;
      if (!hasAnswered) void probe();
      listener.onOpen();
    };
    const connect = (): unknown => (socket = open(url, { ...listener, onOpen }));
    if (!hasAnswered && (hasOpened || clock.now() >= nextAttemptAt)) {
      nextAttemptAt = clock.now() + Math.min(MAX_PAUSE_MS, 1000 * 3 ** attempts++);
      connect();
    } else
      probe()
        .then((isUp) => (isUp && !request.signal.aborted ? connect() : listener.onClose()))
        .catch((cause: unknown) => listener.onClose(cause));
    return {
      get bufferedAmount() {
        return socket?.bufferedAmount ?? 0;
      },
      send: (frame) => socket!.send(frame),
      close() {
        request.abort();
        socket?.close();
      },
    };
  };
}

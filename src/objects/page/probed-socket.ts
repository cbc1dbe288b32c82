/**
 * Firefox delays a new WebSocket the longer, the more have failed in any tab, by up to a minute. Plain requests are
 * not counted, so there a page waits for the gateway to answer one before it opens its next WebSocket.
 */
import type { OpenSocket, PageClock, Socket } from "./options.ts";

/** Firefox forgets failures after a good minute without one. */
const MAX_PAUSE_MS = 70_000;

export function probedSocket(open: OpenSocket, clock: PageClock): OpenSocket {
  // A proxy or a security policy may let only WebSockets through, from the start or from some time on. WebSockets are
  // therefore also tried without a probe: rarely while probes work, after growing pauses while that is not known, and
  // always once a WebSocket has opened where the probe fails.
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
    const isProbed = (hasAnswered || !hasOpened) && clock.now() < nextAttemptAt;
    const onOpen = (): void => {
      hasOpened = true;
      nextAttemptAt = 0;
      if (!isProbed) void probe().then((isUp) => request.signal.aborted || (hasAnswered = isUp));
      listener.onOpen();
    };
    const connect = (): unknown => (socket = open(url, { ...listener, onOpen }));
    if (!isProbed) {
      nextAttemptAt = clock.now() + Math.min(MAX_PAUSE_MS, hasAnswered ? Infinity : 1000 * 3 ** attempts++);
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

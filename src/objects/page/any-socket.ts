/**
 * A WebSocket where one works, and otherwise HTTP (SPEC.md, PG12). Browsers delay a new WebSocket the longer, the more
 * have failed, Firefox by up to a minute. Plain requests are not counted, so they find out when an outage is over.
 */
import { httpSocket } from "./http-socket.ts";
import type { OpenSocket, Socket, SocketEvents, Timer } from "./options.ts";
import type { Runtime } from "./runtime.ts";

/** A proxy may swallow the upgrade. */
const OPEN_MS = 1500;
/** Firefox forgets failures after a good minute without one. */
const MAX_PAUSE_MS = 70_000;
/** A balancer may give the probe to a gateway that is up, and the WebSocket to one that has left. */
const TRUST = 3;

export function anySocket(webSocket: OpenSocket, runtime: Runtime): OpenSocket {
  const { clock } = runtime;
  /** How many more WebSockets may fail although a gateway is up. At 0, the page uses HTTP. */
  let trust = 0;
  /** The WebSockets since the last that has brought a message. */
  let attempts = 0;
  /** When one is next tried without a sign that it will work. */
  let nextAt = 0;
  /** Where none has ever worked, they become ever rarer. */
  let maxPause = Infinity;

  const dial = (url: string, listener: SocketEvents): Socket => {
    nextAt = clock.now() + Math.min(maxPause, 1000 * 4 ** attempts++);
    return webSocket(url, {
      ...listener,
      onMessage(frame) {
        [trust, attempts, maxPause] = [TRUST, 0, MAX_PAUSE_MS];
        listener.onMessage(frame);
      },
    });
  };

  return (url, listener) => {
    let socket: Socket | undefined;
    let timer: Timer | undefined;
    let state: "opening" | "open" | "http" | "closed" = "opening";

    const tryWhenDue = (): void => {
      if (trust) return;
      if (clock.now() >= nextAt) {
        const close = (): void => trial.close();
        // A gateway answers this frame with a refusal, which shows that frames pass both ways.
        const trial = dial(url, { onOpen: () => trial.send("[0]"), onMessage: close, onClose: close });
        clock.setTimer(OPEN_MS, close);
      }
      timer = clock.setTimer(nextAt - clock.now(), tryWhenDue);
    };
    const overHttp = (): void => {
      [state, trust] = ["http", 0];
      timer?.cancel();
      socket?.close();
      socket = httpSocket(url, listener, runtime);
      tryWhenDue();
    };
    const overWebSocket = (): void => {
      socket = dial(url, {
        ...listener,
        onOpen() {
          state = "open";
          timer!.cancel();
          listener.onOpen();
        },
        onClose: () => state === "http" || (state === "opening" && !trust ? overHttp() : listener.onClose()),
      });
      timer = clock.setTimer(OPEN_MS, overHttp);
    };

    if (attempts > 0 && !trust) overHttp();
    else if (attempts < 2 || clock.now() >= nextAt) overWebSocket();
    else
      (runtime.fetch ?? fetch)(url, { method: "HEAD", credentials: "include" })
        .then(({ status }) => {
          // A gateway that takes pages answers 405. A proxy without one may answer anything, also 404.
          if (status !== 405 || state === "closed") return listener.onClose();
          if (--trust === 0) attempts = 0;
          return overWebSocket();
        })
        .catch((cause: unknown) => listener.onClose(cause));
    return {
      get bufferedAmount() {
        return socket?.bufferedAmount ?? 0;
      },
      isSecondBest: () => state === "http" && trust > 0,
      send: (frame) => socket!.send(frame),
      close() {
        state = "closed";
        timer?.cancel();
        socket?.close();
      },
    };
  };
}

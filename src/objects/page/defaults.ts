/** The defaults of the options: what a browser provides. Nothing is touched before it is used. */
import { notify } from "../../client/user-code.ts";
import { anySocket } from "./any-socket.ts";
import { httpSocket } from "./http-socket.ts";
import { loginsOf } from "./logins.ts";
import type { OpenSocket, PageClock, PageOptions } from "./options.ts";
import { browser, type Runtime } from "./runtime.ts";

const BACKOFF_BASE_MS = 400;
const MAX_BACKOFF_MS = 4000;

const CLOCK: PageClock = {
  // Unlike `performance.now`, this counts the time for which a laptop has slept.
  now: () => Date.now(),
  setTimer(delay, fire) {
    const timer = setTimeout(fire, Math.min(delay, 2 ** 31 - 1));
    return { cancel: () => clearTimeout(timer) };
  },
};

const webSocket: OpenSocket = (url, listener) => {
  const socket = new WebSocket(url.replace(/^http/, "ws"));
  const on = socket.addEventListener.bind(socket);
  on("open", () => listener.onOpen());
  on("message", ({ data }) => listener.onMessage(data as string));
  for (const type of ["error", "close"]) on(type, () => listener.onClose());
  return {
    get bufferedAmount() {
      return socket.bufferedAmount;
    },
    send(frame) {
      // Until the "close" event of a closing socket, a browser drops each frame and logs an error.
      if (socket.readyState === socket.OPEN) socket.send(frame);
    },
    close: () => socket.close(),
  };
};

export function runtimeOf(
  url: string,
  options: PageOptions & Pick<typeof browser, "sessionStorage">,
): Runtime {
  let open: OpenSocket | undefined;
  const socket: OpenSocket = (relative, listener) => {
    const url = new URL(relative, browser.location?.href).href.replace(/^ws/, "http");
    const { transport = typeof WebSocket === "undefined" && "http" } = options;
    if (transport === "http") return httpSocket(url, listener, runtime);
    return (open ??= transport ? webSocket : anySocket(webSocket, runtime))(url, listener);
  };
  const clock = options.clock ?? CLOCK;
  const random = (): number =>
    options.random?.next() ?? crypto.getRandomValues(new Uint32Array(1))[0]! / 2 ** 32;
  const memory: Record<string, string> = {};
  const runtime: Runtime = {
    ...options,
    url,
    clock,
    logins: loginsOf(options),
    isTab: !options.clock && "document" in browser && "BroadcastChannel" in browser,
    secret: () => Array.from({ length: 32 }, () => Math.floor(random() * 36).toString(36)).join(""),
    onError: (error) => notify(() => (options.onError ?? console.error)(error), console.error),
    socket: options.socket ?? socket,
    onRelease(subject, refusal) {
      if (!options.onOutdated) return;
      const key = `kvorum ${url}${subject}`;
      const next = refusal?.message ?? "";
      // Where storage is forbidden, only a page that was accepted is known to be in no loop.
      let isNew = memory[key] === "";
      try {
        const storage = options.sessionStorage ?? browser.sessionStorage ?? memory;
        // A page that the last reload has brought gets the same refusal again, and must not cause another.
        const last = storage[key];
        storage[key] = next;
        if (!refusal) delete storage[key];
        isNew = last !== next;
      } catch {
        memory[key] = next;
      }
      if (refusal && isNew) notify(options.onOutdated, runtime.onError);
    },
    retryLater: (failures, retry) =>
      clock.setTimer(random() * Math.min(MAX_BACKOFF_MS, BACKOFF_BASE_MS * 2 ** (failures - 1)), retry),
  };
  return runtime;
}

/**
 * A socket made of HTTP requests (../gateway/http/SPEC.md). One request at a time brings the gateway's frames, and
 * one takes the page's. Frames are counted, so a request that is cut or goes silent is simply made again.
 *
 * Over HTTP/1.1 a browser has only six connections to a host. So two tabs keep a response open, the one with the
 * focus among them, and the others ask for news three times a second. At an `http://` address other than
 * localhost, all of them ask.
 */
import { MAX_UPLOAD_LENGTH, type ResponseHead, type RequestHead } from "../protocol/http.ts";
import { PART_LENGTH } from "../protocol/parts.ts";
import type { Socket, SocketEvents } from "./options.ts";
import { isOfGateway, linesOf, post } from "./post.ts";
import type { Runtime } from "./runtime.ts";

/** A request has this long, plus twice what the last answer took. The balancer may have chosen a dead gateway. */
const MIN_TIMEOUT_MS = 500;
/** Further time for a request that brings frames, in which a forwarding gateway finds out that the home is gone. */
const FORWARDING_MS = 2000;
/** An upload is sized to take a second, and may take four. */
const UPLOAD_MS = 1000;
/** A request that outlives its page may have 64 KiB, and its last part goes up to 24 KiB beyond this. */
const CLOSE_BYTES = 32_768;
const MAX_FAILURES = 8;
const RETRY_MS = 20;
const POLL_MS = 300;
/** With these, a gateway sends a `bye` that says why it will never take the page. */
const REFUSALS = [400, 403, 415];

export function httpSocket(url: string, listener: SocketEvents, runtime: Runtime): Socket {
  const { clock } = runtime;
  const key = runtime.secret();
  const requests = new Set<AbortController>();
  /** The frames that the gateway has not confirmed, after the first `sent`. */
  const unconfirmed: string[] = [];
  let sent = 0;
  let received = 0;
  let failures = 0;
  let timeout = 0;
  /** How much the next upload may carry. */
  let uploadLength = PART_LENGTH;
  let home: string | undefined;
  let isSending = false;
  let isClosed = false;

  /** Never rejects. */
  async function exchange(mode: RequestHead["mode"], request = new AbortController()): Promise<void> {
    // A request is kept short, since the gateway hears nothing of it until it is whole. None follows the one that
    // closes, so that takes all it can.
    const isDownload = mode === "listen" || mode === "poll";
    const keepalive = mode === "close";
    let room = keepalive ? CLOSE_BYTES : home && isDownload ? 0 : uploadLength;
    const frames = unconfirmed.filter((frame) => {
      const { length } = keepalive ? new TextEncoder().encode(frame) : frame;
      return (room -= length) + length > 0;
    });
    const body = [JSON.stringify({ key, home, mode, sent, received } satisfies RequestHead), ...frames].join(
      "\n",
    );
    const began = clock.now();
    const limit =
      timeout * (1 + failures) + (isDownload ? FORWARDING_MS : (4 * UPLOAD_MS * body.length) / uploadLength);
    const timer = home ? clock.setTimer(limit, () => request.abort()) : undefined;
    let isAnswered = false;
    if (!isDownload) uploadLength = PART_LENGTH;
    requests.add(request);
    try {
      const response = await post(runtime, url, {
        body,
        keepalive,
        signal: request.signal,
      });
      if (!home && REFUSALS.includes(response.status) && isOfGateway(response))
        listener.onMessage(await response.text());
      if (response.ok)
        for await (const line of linesOf(response)) {
          if (isAnswered) {
            received++;
            listener.onMessage(line);
            continue;
          }
          if (!(home = (JSON.parse(line) as ResponseHead).home)) break;
          isAnswered = true;
          failures = 0;
          const took = Math.abs(clock.now() - began);
          timeout = MIN_TIMEOUT_MS + 2 * took;
          sent += unconfirmed.splice(0, frames.length).length;
          // The frames may take long on a slow line. The connection notices if they stop.
          if (isDownload) timer?.cancel();
          else
            uploadLength = Math.min(
              MAX_UPLOAD_LENGTH,
              Math.max(PART_LENGTH, (UPLOAD_MS * body.length) / took),
            );
        }
      throw new Error(`The response, with status ${response.status}, has ended early.`);
    } catch (error) {
      if (!isAnswered && (!home || ++failures > MAX_FAILURES)) listener.onClose(error);
    } finally {
      timer?.cancel();
      requests.delete(request);
      request.abort();
    }
  }

  async function download(): Promise<void> {
    const request = new AbortController();
    // The first response is not given up before it has named its gateway.
    const giveWay = (): unknown => (home || isClosed ? request.abort() : clock.setTimer(POLL_MS, giveWay));
    const isListening = await mayListen(url, request.signal, giveWay);
    if (isClosed) return request.abort();
    await exchange(isListening ? "listen" : "poll", request);
    if (!isClosed) clock.setTimer(isListening ? RETRY_MS * (1 + failures) : POLL_MS, () => void download());
  }

  async function upload(): Promise<void> {
    if (!(isSending = !isClosed && unconfirmed.length > 0)) return;
    await exchange("send");
    if (failures > 0) clock.setTimer(RETRY_MS * failures, () => void upload());
    else void upload();
  }

  queueMicrotask(() => listener.onOpen());
  return {
    get bufferedAmount() {
      return unconfirmed.join("").length;
    },
    send(frame) {
      unconfirmed.push(frame);
      if (!home) void download();
      else if (!isSending) void upload();
    },
    close() {
      isClosed = true;
      requests.forEach((request) => request.abort());
      if (home) void exchange("close");
    },
  };
}

/**
 * A browser has six connections to a host over HTTP/1.1, for all its tabs. So only a tab that has one of a few
 * locks keeps a response open, and the others poll.
 */
const LOCKS = 2;

interface Locks {
  request(name: string, options: object, hold: (lock: object | null) => unknown): Promise<unknown>;
}

const browser = globalThis as {
  readonly document?: { hasFocus(): boolean };
  readonly navigator?: { readonly locks?: Locks };
};

let hadFocus = false;

/**
 * Resolves to whether this tab may keep a response open until `signal` aborts. A tab that has just got the focus
 * takes the lock of another, whose `onLost` is called.
 */
function mayListen(url: string, signal: AbortSignal, onLost: () => void): Promise<boolean> | boolean {
  const { document, navigator } = browser;
  const { origin } = new URL(url);
  const isMultiplexed = (entry: { name: string; nextHopProtocol?: string }): boolean =>
    entry.name.startsWith(`${origin}/`) && /^h[23]/.test(entry.nextHopProtocol!);
  const isInBrowser = document ?? "WorkerGlobalScope" in browser;
  if (!isInBrowser || performance.getEntries().some(isMultiplexed)) return true;
  const hasFocus = !!document?.hasFocus();
  const steal = hasFocus && !hadFocus;
  hadFocus = hasFocus;
  return new Promise((resolve) => {
    let isHeld = false;
    const hold = (lock: object | null): unknown => {
      resolve((isHeld = !!lock));
      return lock && !signal.aborted && new Promise((release) => signal.addEventListener("abort", release));
    };
    // Only secure contexts have locks, and a sandboxed frame is refused them.
    if (!navigator?.locks) return resolve(false);
    navigator.locks
      .request(`kvorum ${origin} ${(Math.random() * LOCKS) | 0}`, { steal, ifAvailable: !steal }, hold)
      .catch(() => (isHeld ? onLost() : resolve(false)));
  });
}

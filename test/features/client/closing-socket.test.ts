/** A browser logs an error for each frame that is sent between the closing of a WebSocket and its "close" event. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { dialWebSocket } from "../../../src/client/socket/web-socket.ts";
import { runtimeOf } from "../../../src/objects/page/defaults.ts";

const CLOSING = 2;

class FakeSocket extends EventTarget {
  static latest: FakeSocket;
  readonly OPEN = 1;
  readonly send = vi.fn();
  readyState = 1;

  constructor() {
    super();
    FakeSocket.latest = this;
  }
}

beforeEach(() => void vi.stubGlobal("WebSocket", FakeSocket));
afterEach(() => void vi.unstubAllGlobals());

const CLIENTS: Record<string, (onLost: () => void) => () => void> = {
  "the typed client"(onLost) {
    const owner = { onAttached: vi.fn(), onFrame: vi.fn(), onLost };
    const channel = dialWebSocket(false, null)({ host: "node.test", port: 1 }, owner);
    return () => channel.send(new Uint8Array(1));
  },
  "a page"(onClose) {
    const socket = runtimeOf("", { transport: "websocket" }).socket("http://app.test", {
      onOpen: vi.fn(),
      onMessage: vi.fn(),
      onClose,
    });
    return () => socket.send("[]");
  },
};

test.each(Object.entries(CLIENTS))(
  "%s sends nothing to a closing WebSocket, and reports its close",
  (_name, open) => {
    const onLost = vi.fn();
    const send = open(onLost);
    const socket = FakeSocket.latest;
    send();
    socket.readyState = CLOSING;
    send();
    socket.dispatchEvent(new Event("close"));
    expect(socket.send).toHaveBeenCalledOnce();
    expect(onLost).toHaveBeenCalledOnce();
  },
);

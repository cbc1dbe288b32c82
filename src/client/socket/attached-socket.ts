/**
 * A channel over TCP or TLS, to the port for Redis clients.
 *
 * ```
 * connected -> AUTH user password (if there is one) -> KVORUM ATTACH -> frames
 * ```
 */
import { connect as connectTcp, Socket } from "node:net";
import { connect as connectTls, type ConnectionOptions } from "node:tls";
import { FrameStream } from "../../api/socket/frame-stream.ts";
import { WIRE_VERSION } from "../../api/wire/messages.ts";
import { tlsProblem } from "../../core/text/tls-problems.ts";
import type { Channel, ChannelOwner, Dial, LinkError, SocketAddress } from "./channel.ts";
import type { TlsOptions } from "./tls-options.ts";

const UPGRADE_PENDING = "-LOADING UPGRADEPENDING ";

export interface Login {
  readonly user?: string;
  readonly password?: string;
}

interface AttachedSocketOptions extends Login {
  /** If present, the connection uses TLS. */
  readonly tls?: TlsOptions | (() => TlsOptions);
}

/** The maximum size of a node's reply to AUTH or ATTACH. */
const MAX_GREETING_BYTES = 4096;

export const dialSocket =
  (options: AttachedSocketOptions): Dial =>
  (address, owner) =>
    new AttachedSocket(address, options, owner);

class AttachedSocket implements Channel {
  readonly #options: AttachedSocketOptions;
  readonly #owner: ChannelOwner;
  readonly #socket: Socket;
  #closed = false;
  #greeting = "";
  #greetings: string[] = [];
  #stream: FrameStream | null = null;

  constructor({ host, port }: SocketAddress, options: AttachedSocketOptions, owner: ChannelOwner) {
    this.#options = options;
    this.#owner = owner;
    const { tls } = options;
    this.#socket =
      tls === undefined ? connectTcp({ host, port, noDelay: true }) : secureSocket({ host, port }, tls);
    this.#socket.setNoDelay(true);
    this.#socket.setKeepAlive(true, 10_000);
    this.#socket.once(tls === undefined ? "connect" : "secureConnect", () => this.#greet());
    this.#socket.on("data", this.#onGreeting);
    this.#socket.on("error", this.#onError);
    this.#socket.on("close", this.#onGone);
  }

  send(frame: Uint8Array): void {
    this.#stream!.send(frame);
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    // The socket may still emit an error while it closes.
    this.#socket.on("error", () => undefined);
    this.#socket.destroy();
  }

  #lose(code: LinkError["code"], detail: string): void {
    if (this.#closed) return;
    this.close();
    this.#owner.onLost(code, detail);
  }

  #greet(): void {
    const { user, password } = this.#options;
    const commands = password === undefined ? [] : [["AUTH", user ?? "default", password]];
    commands.push(["KVORUM", "ATTACH", String(WIRE_VERSION)]);
    this.#greetings = commands.map(([name]) => name!);
    this.#socket.write(commands.map(respCommand).join(""));
  }

  readonly #onGreeting = (chunk: Buffer): void => {
    this.#greeting += chunk.toString("latin1");
    for (let end = this.#greeting.indexOf("\r\n"); end >= 0; end = this.#greeting.indexOf("\r\n")) {
      const line = this.#greeting.slice(0, end);
      this.#greeting = this.#greeting.slice(end + 2);
      const command = this.#greetings.shift();
      if (!line.startsWith("+")) {
        this.#refused(command, line);
        return;
      }
      if (this.#greetings.length === 0) {
        this.#attach(Buffer.from(this.#greeting, "latin1"));
        return;
      }
    }
    if (this.#greeting.length > MAX_GREETING_BYTES) this.#lose("bad-request", "it does not speak RESP");
  };

  #refused(command: string | undefined, line: string): void {
    if (line.startsWith("HTTP/")) {
      this.#lose("bad-request", "that is the HTTP port; the typed client uses the port for Redis clients");
      return;
    }
    const [prefix] = line.slice(1).split(" ");
    if (prefix === "WRONGPASS" || prefix === "NOAUTH" || prefix === "NOPERM") {
      this.#lose("unauthenticated", line.slice(1));
    } else if (line.startsWith(UPGRADE_PENDING))
      this.#lose("upgrade-pending", line.slice(UPGRADE_PENDING.length));
    else if (prefix === "LOADING") this.#lose("unreachable", "the node is starting");
    else if (command === "AUTH") this.#lose("throttled", line.slice(1));
    else this.#lose("bad-request", `it refused the connection: ${line.slice(1)}`);
  }

  #attach(rest: Buffer): void {
    const socket = this.#socket;
    socket.off("data", this.#onGreeting);
    socket.off("error", this.#onError);
    socket.off("close", this.#onGone);
    this.#stream = new FrameStream(socket, {
      onFrame: (frame) => this.#owner.onFrame(frame),
      onDrain: () => undefined,
      onClose: () => this.#lose("unreachable", "the connection was lost"),
      onProblem: (problem) => this.#lose("unreachable", problem),
    });
    this.#owner.onAttached();
    if (rest.length > 0) socket.emit("data", rest);
  }

  readonly #onError = (error: Error): void => this.#lose("unreachable", tlsProblem(error) ?? error.message);
  readonly #onGone = (): void => {
    const isSilent = this.#greeting === "" && this.#options.tls === undefined;
    const hint = isSilent ? " without an answer; does it expect TLS (kvorums://)?" : "";
    this.#lose("unreachable", `the node closed the connection${hint}`);
  };
}

function secureSocket(address: SocketAddress, tls: TlsOptions | (() => TlsOptions)): Socket {
  if (typeof tls !== "function") return connectTls({ ...address, ...(tls as ConnectionOptions) });
  try {
    const options = tls();
    if (options instanceof Promise) throw new Error("it must not be async");
    return secureSocket(address, options);
  } catch (error) {
    // Reconnections start from timers, where a throw would end the program.
    return new Socket().destroy(new Error(`the option tls failed: ${String(error)}`));
  }
}

function respCommand(words: readonly string[]): string {
  const parts = words.map((word) => `$${Buffer.byteLength(word)}\r\n${word}\r\n`);
  return `*${words.length}\r\n${parts.join("")}`;
}

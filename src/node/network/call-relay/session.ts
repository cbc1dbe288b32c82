/** The node's end of the link of one caller or server, on any transport. It enforces the roles. */
import { OUTDATED_SERVER, SERVER_SUFFIX } from "../../../api/objects/served.ts";
import {
  addressOf,
  decodeRelayRequest,
  encodeRelayMessage,
  type Hello,
  type RelayNotice,
  TO_SERVER,
} from "../../../api/wire/relay-messages.ts";
import { CodecError } from "../../../core/bytes.ts";
import { ERRORS, type ErrorCode } from "../../../core/errors.ts";
import type { Endpoint, CallRelay } from "./call-relay.ts";

export interface RelayClient {
  send(notice: Uint8Array): void;
  /** So much waits to be sent that packets are to be dropped. */
  isCongested?(): boolean;
  /** Without it, the client has every role. */
  readonly login?: {
    user(): string;
    refusal(keyspace: string, role: "call" | "write"): ErrorCode | null;
  };
  readonly isEmbedded?: boolean;
}

interface Attachment {
  readonly hello: Hello;
  readonly address: string;
  readonly role: "call" | "write";
}

export class RelaySession implements Endpoint {
  readonly #relay: CallRelay;
  readonly #client: RelayClient;
  #attached: Attachment | null = null;
  #isOver = false;

  constructor(relay: CallRelay, client: RelayClient) {
    this.#relay = relay;
    this.#client = client;
  }

  get isServer(): boolean {
    return this.#attached !== null && this.#attached.hello.timeouts !== null;
  }

  /** Throws `CodecError` on anything malformed. */
  onRequest(bytes: Uint8Array): void {
    if (this.#isOver || !this.#keepsRole()) return;
    const request = decodeRelayRequest(bytes);
    if (request.type === "hello") return this.#onHello(request);
    if (this.#attached === null) throw new CodecError("a link of the relay must begin with a hello");
    const { keyspace } = this.#attached.hello;
    if (!this.isServer && (request.type === "expect" || request.node !== TO_SERVER))
      this.end("forbidden", "A caller may send only to servers.");
    else if (request.type === "expect")
      for (const server of request.servers) this.#relay.locations.expect(keyspace, server);
    else
      this.#relay.send(request.node, {
        keyspace,
        from: this.#attached.address,
        to: request.address,
        body: request.body,
      });
  }

  tell(notice: RelayNotice): void {
    if (notice.type === "packet" && (this.#client.isCongested?.() === true || !this.#keepsRole())) return;
    this.#client.send(encodeRelayMessage(notice));
  }

  end(code: ErrorCode, detail: string): void {
    if (this.#isOver) return;
    this.close(true);
    this.tell({ type: "end", code, detail });
  }

  /** `isOrderly` is false if the connection is lost, as when the client's process has died. */
  close(isOrderly: boolean): void {
    if (this.#isOver) return;
    this.#isOver = true;
    if (this.#attached === null) return;
    const { hello, address } = this.#attached;
    this.#relay.detach(hello.keyspace, address);
    if (this.isServer) this.#relay.locations.onDisconnected(hello, isOrderly);
  }

  #onHello(hello: Hello): void {
    const { context, locations } = this.#relay;
    const self = context.running()?.self;
    if (self === undefined) return this.end("no-leader", "The node is starting or shutting down.");
    if (hello.timeouts !== null && !hello.name.endsWith(SERVER_SUFFIX))
      return this.end("outdated", OUTDATED_SERVER);
    const attached = this.#attached ?? this.#attach(hello);
    if (attached === null) return;
    if (this.isServer && hello.timeouts !== null)
      locations.onHeartbeat(self, attached.hello, hello.timeouts, this.#client.isEmbedded === true);
    const { node } = context;
    this.tell({ type: "welcome", address: attached.address, time: node.wall(), isCutOff: node.isCutOff() });
  }

  #attach(hello: Hello): Attachment | null {
    const { keyspace, name, timeouts } = hello;
    const { login } = this.#client;
    const onlyCalls = timeouts === null && login !== undefined && login.refusal(keyspace, "write") !== null;
    const role = onlyCalls ? "call" : "write";
    if (!this.#demand(keyspace, role)) return null;
    this.#attached = { hello, role, address: addressOf(name, onlyCalls ? login.user() : null) };
    this.#relay.attach(keyspace, this.#attached.address, this);
    return this.#attached;
  }

  /** A role can be taken away at any time. */
  #keepsRole(): boolean {
    return this.#attached === null || this.#demand(this.#attached.hello.keyspace, this.#attached.role);
  }

  #demand(keyspace: string, role: Attachment["role"]): boolean {
    const code = this.#client.login?.refusal(keyspace, role) ?? null;
    if (code === "forbidden") this.end(code, `The user lacks the role ${role} in "${keyspace}".`);
    else if (code !== null) this.end(code, ERRORS[code].sentence);
    return code === null;
  }
}

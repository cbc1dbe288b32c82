/** A client's request: validated, buffered up to a limit, and re-serialised for a server. */
import type { Owner } from "../../../api/types/directory/replies.ts";
import { FieldFilter, type Fields, framingOf, UPGRADE_LINES, valuesOf } from "./http/fields.ts";
import type { Output } from "./http/output.ts";
import type { Head } from "./http/parser.ts";
import { encodedKey, keyOf } from "./keys.ts";
import type { ProxyOptions } from "./options.ts";
import { badRequest, ProxyRefusal } from "./refusal.ts";

const OWN = "kvorum-(key|token|fence|shared)|proxy";
const FROM_ANYBODY = new FieldFilter(new RegExp(`^(${OWN}|x-forwarded-.*|forwarded|x-real-ip)$`));
const FROM_BALANCER = new FieldFilter(new RegExp(`^(${OWN}|x-forwarded-(for|proto|host))$`));
const MAX_FORWARDS_LINE = /^(max-forwards: )(\d+)\r$/im;
const IDEMPOTENT = new Set(["GET", "HEAD", "OPTIONS", "TRACE", "PUT", "DELETE", "QUERY"]);
/** A body in tiny pieces would take a hundred times its size. */
const MAX_PIECES = 256;

export class ProxiedRequest {
  readonly head: Head;
  readonly fields: Fields;
  /** Path and query. */
  readonly target: string;
  readonly key: string | null;
  readonly problem: ProxyRefusal | null;
  readonly isWebSocket: boolean;
  /** The client's IP address; behind a trusted load balancer, as that has seen it. */
  readonly client: string;
  /** The client may hold its body back until the server asks for it. HTTP/1.0 has no such thing. */
  readonly expectsContinue: boolean;
  /** Whether the client has been sent `100 Continue`. */
  isContinued = false;
  /** The buffered part of the body. */
  pieces: Buffer[] = [];
  bytes = 0;
  /** Nothing of the body was dropped, so it can be sent again. */
  isKept = true;
  readonly #options: ProxyOptions;
  readonly #host: string;
  readonly #address: string;
  /** Null until the body has ended. */
  #trailers: string | null = null;
  #written = 0;
  #isWritten = false;

  constructor(head: Head, address: string, options: ProxyOptions) {
    this.head = head;
    this.#options = options;
    this.#address = address;
    this.fields = (options.trustForwarded === true ? FROM_BALANCER : FROM_ANYBODY).read(head.fields);
    const absolute =
      head.target[0] === "/" ? null : /^https?:\/\/([^/?@]+)(?:\/|(?=\?)|$)(.*)$/i.exec(head.target);
    this.target = absolute === null ? head.target : `/${absolute[2]}`;
    this.#host = absolute?.[1] ?? this.fields.host;
    // Other upgrades, such as h2c, are declined: requests within them would pass unseen.
    this.isWebSocket = head.upgrade && this.fields.upgrade === "websocket";
    this.expectsContinue = this.fields.expect !== "" && head.modern;
    this.client = this.#trusted("x-forwarded-for")?.split(",").at(-1)!.trim() ?? address;
    const key = keyOf(options.key, this.target, head.fields, this.client);
    this.key = key instanceof ProxyRefusal ? null : key;
    this.problem = key instanceof ProxyRefusal ? key : this.#check();
  }

  get isComplete(): boolean {
    return this.#trailers !== null;
  }

  /** Whether the whole request has been written since the last `writeHead`. */
  get isWritten(): boolean {
    return this.#isWritten;
  }

  get overflows(): boolean {
    return this.bytes > this.#options.buffer;
  }

  get scheme(): string {
    return this.#trusted("x-forwarded-proto") ?? (this.#options.tls === null ? "http" : "https");
  }

  get isIdempotent(): boolean {
    return IDEMPOTENT.has(this.head.method);
  }

  add(bytes: Buffer): void {
    this.bytes += bytes.length;
    if (this.pieces.push(bytes) < MAX_PIECES) return;
    this.pieces = [this.pieces.slice(0, this.#written), this.pieces.slice(this.#written)].map((part) =>
      Buffer.concat(part),
    );
    this.#written = 1;
  }

  end(trailers: readonly string[]): void {
    this.#trailers = trailers.length === 0 ? "" : FROM_ANYBODY.read(trailers).lines;
  }

  /** `directory`: its name, encoded. */
  writeHead(
    output: Output,
    server: { readonly base: string; readonly host: string },
    directory: string,
    owner: Owner | null,
  ): void {
    const { head, fields, target } = this;
    output.text(
      `${head.method} ${target === "*" ? "" : server.base}${target} HTTP/1.1\r\nHost: ${this.#host || server.host}\r\n`,
    );
    output.text(this.#lines() + this.#forwarded());
    if (this.expectsContinue) output.text("Expect: 100-continue\r\n");
    if (owner !== null) {
      output.text(`Kvorum-Key: ${encodedKey(this.key!)}\r\nKvorum-Token: ${owner.token}\r\n`);
      output.text(owner.shared ? "Kvorum-Shared: true\r\n" : "");
      output.text(`Kvorum-Fence: ${directory}=${owner.token}\r\n`);
    }
    output.text(`${this.isWebSocket ? UPGRADE_LINES : framingOf(fields.length, fields.coding !== null)}\r\n`);
    this.#written = 0;
    this.#isWritten = false;
  }

  /** Writes the part of the body that has arrived since the last call. */
  writeBody(output: Output): void {
    if (this.#isWritten) return;
    const chunked = this.fields.coding !== null;
    while (this.#written < this.pieces.length) output.body(this.pieces[this.#written++]!, chunked);
    this.#isWritten = this.isComplete;
    if (this.#isWritten && chunked) output.text(`0\r\n${this.#trailers}\r\n`);
    if (!this.overflows) return;
    this.isKept = false;
    this.pieces = [];
    this.#written = 0;
  }

  #forwarded(): string {
    const { fields, modern } = this.head;
    let address = this.#address;
    if (this.#options.trustForwarded === true)
      address = [...valuesOf(fields, "x-forwarded-for"), address].join(", ");
    const host = this.#trusted("x-forwarded-host") ?? this.#host;
    // After any Via of the client, with the version that was received (RFC 9110, 7.6.3).
    const via = modern ? "Via: 1.1 kvorum\r\n" : "Via: 1.0 kvorum\r\n";
    return `${via}X-Forwarded-For: ${address}\r\nX-Forwarded-Proto: ${this.scheme}\r\nX-Forwarded-Host: ${host}\r\n`;
  }

  #trusted(name: string): string | undefined {
    return this.#options.trustForwarded === true ? valuesOf(this.head.fields, name).at(-1) : undefined;
  }

  /** Max-Forwards counts for two methods only (RFC 9110, 7.6.2). */
  #maxForwards(): bigint | null {
    const { method } = this.head;
    const match =
      method === "OPTIONS" || method === "TRACE" ? MAX_FORWARDS_LINE.exec(this.fields.lines) : null;
    return match && BigInt(match[2]!);
  }

  #lines(): string {
    const left = this.#maxForwards();
    const { lines } = this.fields;
    return left === null
      ? lines
      : lines.replace(MAX_FORWARDS_LINE, (_, name: string) => `${name}${left - 1n}\r`);
  }

  #check(): ProxyRefusal | null {
    const { method, modern } = this.head;
    const { hosts, coding, length, expect } = this.fields;
    if (method === "") return badRequest("The proxy speaks HTTP/1.0 and HTTP/1.1.", 505);
    if (method === "CONNECT") return badRequest("CONNECT is not supported.", 501);
    if (this.target[0] !== "/" && !(this.target === "*" && method === "OPTIONS"))
      return badRequest("The request's target is not a path.");
    if (hosts > 1 || (hosts === 0 && modern)) return badRequest("A request needs one Host header.");
    if (coding !== null && (coding !== "chunked" || !modern || length !== null))
      return badRequest("The only Transfer-Encoding is chunked, in HTTP/1.1 and without Content-Length.");
    if (!Number.isSafeInteger(length ?? 0)) return badRequest("Content-Length is too large.", 413);
    if (expect !== "" && expect !== "100-continue")
      return badRequest("The only Expect is 100-continue.", 417);
    if (this.#maxForwards() === 0n) return badRequest(`The proxy itself does not answer ${method}.`, 501);
    if (this.isWebSocket && (method !== "GET" || coding !== null || (length ?? 0) > 0))
      return badRequest("A WebSocket begins with a GET without a body.");
    return this.key === null && this.#options.requireKey === true
      ? badRequest("The request has no key.")
      : null;
  }
}

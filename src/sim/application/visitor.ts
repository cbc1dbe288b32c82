/** A browser with one page at a time, and the load balancer through which it reaches the gateways. */
import { KvorumError } from "../../core/errors.ts";
import type { Gateway } from "../../objects/gateway/gateway.ts";
import type { AppType } from "../../objects/protocol/app.ts";
import { applyDelta } from "../../objects/protocol/delta.ts";
import type { RequestHead } from "../../objects/protocol/http.ts";
import type { GatewayMessage, PageMessage } from "../../objects/protocol/messages.ts";
import { Parts } from "../../objects/protocol/parts.ts";
import { fromWire } from "../../objects/protocol/values.ts";
import { connectPage } from "../../objects/page/connect.ts";
import type { Socket, SocketEvents } from "../../objects/page/options.ts";
import type { Page } from "../../objects/page/types.ts";
import type { Delivery, VisitOptions } from "./visitor-types.ts";
import type { Application } from "./application.ts";
import { BrowserStorage } from "./call-store.ts";
import { fetchOver, proxyOf } from "./http.ts";
import { Incarnation } from "./incarnation.ts";
import { type Acceptor, Line } from "./line.ts";

/** A process whose function returns a gateway. */
export interface GatewayProcess {
  readonly name: string;
  readonly hasReturned: boolean;
  readonly value: unknown;
  readonly incarnation: Incarnation;
}

type AnyGateway = Pick<Gateway, "accept" | "fetch">;

const HOST = "app.test";
const PATH = "/kvorum";
const MIN_DELAY_MS = 2;
const MAX_DELAY_MS = 40;
const MAX_STORAGE_MS = 20;

export class Visitor<App extends AppType = AppType> {
  readonly name: string;
  page!: Page<App>;
  readonly frames: string[] = [];
  readonly received: Delivery[] = [];
  readonly #application: Application;
  #browser!: Incarnation;
  #loads = 0;
  readonly #storage = new BrowserStorage();
  readonly #gateways: readonly GatewayProcess[];
  #options: VisitOptions;
  readonly #lines = new Set<Line>();
  /** The transcripts of the connections over HTTP, by their keys. */
  readonly #transcripts = new Map<string, Transcript>();
  #network: "up" | "down" | "silent" | "slow" = "up";

  constructor(
    application: Application,
    name: string,
    gateways: readonly GatewayProcess[],
    options: VisitOptions,
  ) {
    this.name = name;
    this.#application = application;
    this.#gateways = gateways;
    this.#options = options;
    this.#load();
  }

  /** The page ends at once, as in a crash, and a new one begins. */
  reload(changes: VisitOptions = {}): void {
    this.#browser.kill();
    for (const line of this.#lines) line.break(true);
    this.#lines.clear();
    this.#storage.locks.clear();
    this.#options = { ...this.#options, ...changes };
    this.#load();
  }

  #load(): void {
    const { name } = this;
    const { headers: _headers, ...options } = this.#options;
    const browser = new Incarnation(
      this.#application,
      `visitor ${name}`,
      this.#loads++,
      `The page of "${name}"`,
    );
    const disk = browser.random.fork("storage");
    const stored = {
      sessionStorage: this.#storage.sessionStorage,
      viewStore: this.#storage.openViews(browser.clock, () => MAX_STORAGE_MS),
      callStore: this.#storage.open(browser.clock, () => disk.between(1, MAX_STORAGE_MS)),
    };
    this.#browser = browser;
    this.page = connectPage<App>(`http://${HOST}${PATH}`, {
      onError: (error) => browser.onUncaught(error),
      ...options,
      ...stored,
      ...(options.transport !== "http" && { socket: (_url, events) => this.#openWebSocket(browser, events) }),
      fetch: (url, init) => this.#fetch(browser, url, init),
      clock: browser.clock,
      random: browser.random.fork("page"),
    });
  }

  get isHealthy(): boolean {
    return this.#network === "up" && this.page.status !== "closed";
  }

  disconnect(tellsGateway: boolean): void {
    this.#network = "down";
    for (const line of this.#lines) line.break(tellsGateway);
    this.#lines.clear();
  }

  cutOff(): void {
    this.#network = "silent";
  }

  slowDown(): void {
    this.restore();
    this.#network = "slow";
  }

  restore(): void {
    this.#network = "up";
    for (const line of this.#lines) line.resume();
  }

  #openWebSocket(browser: Incarnation, events: SocketEvents): Socket {
    const transcript = new Transcript(this);
    const line = this.#dial(browser, events, (gateway) => ({
      accept: (socket, handshake) => {
        const send = (part: string): void => {
          transcript.fromGateway(part);
          socket.send(part);
        };
        return gateway.accept({ ...socket, send }, handshake);
      },
    }));
    const send = (part: string): void => {
      transcript.fromPage(part);
      line.send(part);
    };
    return { send, close: () => line.close() };
  }

  #fetch(browser: Incarnation, url: string, init: RequestInit): Promise<Response> {
    const [head, ...parts] = (init.body as string).split("\n");
    const { key, sent, received } = JSON.parse(head!) as RequestHead;
    const transcript = this.#transcripts.get(key) ?? new Transcript(this);
    this.#transcripts.set(key, transcript);
    parts.forEach((part, at) => transcript.fromPage(part, sent + at));
    // The first line answers the request itself.
    const onLine = (line: string, at: number): unknown =>
      at > 0 && transcript.fromGateway(line, received + at - 1);
    return fetchOver(
      (events) => this.#dial(browser, events, (gateway, { clock }) => proxyOf(gateway, clock, onLine)),
      url,
      init,
    );
  }

  /** Opens a line to any gateway that is up. `acceptorOf` gives the line's other end. */
  #dial(
    browser: Incarnation,
    events: SocketEvents,
    acceptorOf: (gateway: AnyGateway, server: Incarnation) => Acceptor,
  ): Socket {
    const { random, clock } = browser;
    const delay = random.between(MIN_DELAY_MS, MAX_DELAY_MS);
    const listening =
      this.#network === "down" || clock.killed ? [] : this.#gateways.filter(({ hasReturned }) => hasReturned);
    if (listening.length === 0) {
      const refusal = clock.setTimer(delay, () => events.onClose());
      return { send: () => undefined, close: () => refusal.cancel() };
    }
    const server = random.pick(listening);
    const given = Object.entries(
      (typeof this.#options.headers === "function" ? this.#options.headers() : this.#options.headers) ?? {},
    ).map(([name, value]) => [name.toLowerCase(), value] as const);
    const headers = { host: HOST, origin: `http://${HOST}`, ...Object.fromEntries(given) };
    const line: Line = new Line(
      {
        scheduler: this.#application.cluster.scheduler,
        delay,
        page: browser,
        server: server.incarnation,
        gateway: acceptorOf(gatewayOf(server), server.incarnation),
        handshake: { url: PATH, headers },
        isSilent: () => this.#network === "silent",
        isSlow: () => this.#network === "slow",
        onGone: () => this.#lines.delete(line),
      },
      events,
    );
    this.#lines.add(line);
    return line;
  }
}

function gatewayOf({ name, value }: GatewayProcess): AnyGateway {
  if (typeof (value as Partial<AnyGateway> | undefined)?.accept === "function") return value as AnyGateway;
  throw new KvorumError("bad-request", `The function of the process "${name}" has to return its gateway.`);
}

type Address = Pick<Delivery, "keyspace" | "name">;

interface Log {
  readonly frames: string[];
  readonly received: Delivery[];
}

class Direction {
  readonly #parts = new Parts();
  #count = 0;

  /** Returns the frame that is now whole, if any. HTTP numbers the parts, since it may repeat them. */
  add(part: string, number = this.#count): string | undefined {
    if (number < this.#count) return undefined;
    this.#count++;
    return this.#parts.add(part);
  }
}

/** Decodes what a gateway sends on one connection, apart from the page's client, which may skip some of it. */
class Transcript {
  readonly #opened = new Map<number, Address & { view?: unknown; present?: unknown }>();
  readonly #called = new Map<number, Address>();
  readonly #ofPage = new Direction();
  readonly #ofGateway = new Direction();
  readonly #log: Log;

  constructor(log: Log) {
    this.#log = log;
  }

  fromPage(part: string, number?: number): void {
    for (const message of JSON.parse(this.#ofPage.add(part, number) ?? "[]") as PageMessage[]) {
      if (message.type === "open") this.#opened.set(message.id, message);
      else if (message.type === "call") this.#called.set(message.sequence, message);
    }
  }

  fromGateway(part: string, number?: number): void {
    const frame = this.#ofGateway.add(part, number);
    if (frame === undefined) return;
    this.#log.frames.push(frame);
    this.#log.received.push(...this.#decode(frame));
  }

  #decode(frame: string): readonly Delivery[] {
    return (JSON.parse(frame) as GatewayMessage[]).flatMap<Delivery>((message) => {
      if (message.type === "bye") return { type: "error", keyspace: "", name: "", value: message.error };
      const opened = "id" in message ? this.#opened.get(message.id) : undefined;
      const address = "sequence" in message ? this.#called.get(message.sequence) : opened;
      if (address === undefined) return [];
      const { keyspace, name } = address;
      const { type } = message;
      const as = (kind: Delivery["type"], value: unknown): Delivery => ({
        type: kind,
        keyspace,
        name,
        value,
      });
      if (type === "view" || type === "present")
        return as(type, (opened![type] = applyDelta(opened![type], message.delta)));
      if (type === "result" || type === "item") return as(type, fromWire(message.value));
      if (type === "event") return as(type, fromWire(message.data));
      return "error" in message ? as("error", message.error) : [];
    });
  }
}

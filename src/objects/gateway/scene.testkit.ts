/** Gateways on a simulated node, and a page that sends whatever its test says. */
import { z } from "zod";
import { context, PublicError, replicated, served } from "../../entries/client.ts";
import {
  type Exposure,
  type Gateway,
  gateway,
  type GatewayOptions,
  type Handshake,
  type SocketListener,
  type Visitor,
} from "../../entries/gateway.ts";
import { simulate, type Simulation } from "../../entries/testing.ts";
import { applyDelta } from "../protocol/delta.ts";
import { type Call, type GatewayMessage, PROTOCOL, REVISION } from "../protocol/messages.ts";
import { Parts } from "../protocol/parts.ts";
import type { Wire } from "../protocol/values.ts";

export class Board {
  lines: string[] = [];
  secrets = new Map<string, unknown>();

  say(text: string): number {
    return this.lines.push(`${context().caller?.id ?? "server"}: ${text}`);
  }
  keep(secret: unknown): unknown {
    this.secrets.set(context().caller!.id, secret);
    return secret;
  }
  fail(how: "public" | "thrown" | "stored"): void {
    if (how === "public") throw new PublicError("Not your turn.", "turn");
    if (how === "thrown") throw new Error("hunter2");
    this.secrets.set("hunter2", { hunter2: Symbol() });
  }
  refuse(): void {
    this.fail("public");
  }
  wipe(): void {
    this.lines = [];
  }
  view({ id }: Visitor) {
    return { lines: this.lines, mine: this.secrets.get(id) };
  }
}

/** The progress of the last stream. */
export const progress = { produced: 0, hasEnded: false };

class Teller {
  async *count(to: number, pause = 0): AsyncGenerator<number, void> {
    Object.assign(progress, { produced: 0, hasEnded: false });
    try {
      if (to < 0) throw new Error("hunter2");
      while (progress.produced < to) {
        if (pause > 0) await new Promise((resolve) => setTimeout(resolve, pause));
        yield ++progress.produced;
      }
    } finally {
      progress.hasEnded = true;
    }
  }
}

export const schemas = {
  say: z.tuple([z.string()]),
  keep: z.tuple([z.unknown()]),
  fail: z.tuple([z.enum(["public", "thrown", "stored"])]),
};
const declared = { shards: 1, schemas };
const keyspaces = {
  served: served(Board, declared),
  replicated: replicated(Board, declared),
  tellers: served(Teller, { shards: 1, schemas: { count: z.tuple([z.number(), z.number().optional()]) } }),
};
export const KINDS = ["served", "replicated"] as const;

type Sim = Simulation<typeof keyspaces>;
type Options = Partial<Omit<GatewayOptions<Visitor, never>, "objects">> & {
  readonly board?: Partial<Exposure<Board, Visitor>>;
};
type Message<Type> = Extract<GatewayMessage, { type: Type }>;

export const HELLO = {
  type: "hello",
  protocol: PROTOCOL,
  revision: REVISION,
  session: "the same for all pages",
} as const;

export class RawPage {
  readonly frames: string[] = [];
  readonly messages: GatewayMessage[] = [];
  keyspace = "served";
  view: ReturnType<Board["view"]> | undefined;
  isClosed = false;
  answersPings = true;
  bufferedAmount = 0;
  /** Answers `renew`. */
  token: (() => string) | undefined;
  readonly listener: SocketListener;
  readonly #sim: Pick<Sim, "until">;
  readonly #parts = new Parts();
  #sequence = 0;

  constructor(sim: Pick<Sim, "until">, app: Gateway, headers: Handshake["headers"] = {}) {
    this.#sim = sim;
    const socket = {
      send: (frame: string) => this.#receive(frame),
      close: () => void (this.isClosed = true),
      bufferedAmount: 0,
    };
    Object.defineProperty(socket, "bufferedAmount", { get: () => this.bufferedAmount });
    this.listener = app.accept(socket, { url: "/kvorum", headers });
  }

  send(...messages: unknown[]): void {
    this.listener.onFrame(JSON.stringify(messages));
  }

  all<Type extends GatewayMessage["type"]>(type: Type): Message<Type>[] {
    return this.messages.filter((message): message is Message<Type> => message.type === type);
  }

  get bye(): Message<"bye"> | undefined {
    return this.all("bye")[0];
  }

  request(method: string, args: Wire[] = [], other: object = {}): Call {
    const stamp = (this.all("ping").at(-1) ?? this.all("welcome")[0])?.time ?? 0;
    const identity = { sequence: ++this.#sequence, acknowledged: 1, stamp };
    return { type: "call", keyspace: this.keyspace, name: "b", method, args, ...identity, ...other };
  }

  /** Resolves to the result or the failure of each. */
  async ask(...calls: Call[]): Promise<unknown[]> {
    const from = this.messages.length;
    const answerOf = ({ sequence }: Call) =>
      this.messages
        .slice(from)
        .filter((message) => message.type === "result" || message.type === "failed")
        .find((answer) => answer.sequence === sequence);
    this.send(...calls);
    await this.#sim.until("the calls are answered", () => calls.every(answerOf));
    return calls.map(answerOf).map((answer) => (answer!.type === "result" ? answer!.value : answer!.error));
  }

  async call(method: string, args?: Wire[], other?: object): Promise<unknown> {
    return (await this.ask(this.request(method, args, other)))[0];
  }

  /** Resolves to the code of the refusal, if any. `view` follows the id 1. */
  async open(name = "b", id = 1): Promise<string | undefined> {
    this.send({ type: "open", id, keyspace: this.keyspace, name });
    await this.#sim.until("the object opens", () =>
      this.messages.some((each) => "id" in each && each.id === id),
    );
    return this.all("closed").find((closed) => closed.id === id)?.error.code;
  }

  #receive(part: string): void {
    const frame = this.#parts.add(part);
    if (frame === undefined) return;
    this.frames.push(frame);
    for (const message of JSON.parse(frame) as GatewayMessage[]) {
      this.messages.push(message);
      const reply = (answer: object): void => void Promise.resolve().then(() => this.send(answer));
      if (message.type === "view" && message.id === 1)
        this.view = applyDelta(this.view, message.delta) as never;
      if (message.type === "ping" && this.answersPings) reply({ type: "pong", mark: message.mark });
      if (message.type === "renew" && this.token) reply({ type: "token", token: this.token() });
    }
  }
}

async function sceneOf(sim: Sim, { board, ...options }: Options) {
  const errors: Error[] = [];
  const server = sim.spawn("server", (db) => Promise.all([db.served.serve(), db.tellers.serve()]));
  await server.ready();
  const allow = (_visitor: Visitor, name: string): boolean => name !== "private";
  const boards = { expose: ["say", "keep", "fail"], allow, view: "view", ...board } as const;
  let started = 0;

  async function start() {
    const process = sim.spawn(`gateway ${++started}`, (db) =>
      gateway(db, {
        authenticate: ({ token }) => (token === "" ? null : { id: token.split(".")[0]! }),
        onError: (error) => void errors.push(error),
        ...options,
        objects: { served: boards, replicated: boards, tellers: { expose: ["count"], allow } },
      }),
    );
    const app = await process.ready();
    const logIn = async (token: string, keyspace = "served", headers = {}): Promise<RawPage> => {
      const page = Object.assign(new RawPage(sim, app, headers), { keyspace });
      page.send({ ...HELLO, token });
      await sim.until("the login is answered", () => page.messages.length > 0);
      return page;
    };
    return { process, app, logIn };
  }
  return { sim, server, errors, start, ...(await start()) };
}

/** The visitor's id is the token, up to its first dot. */
export const scene = (
  { timeLimit, ...options }: Options & { readonly timeLimit?: number },
  body: (scene: Awaited<ReturnType<typeof sceneOf>>) => Promise<void>,
) =>
  simulate({ keyspaces, seed: 1, faults: [], nodes: 1, ...(timeLimit && { timeLimit }) }, async (sim) =>
    body(await sceneOf(sim, options)),
  );

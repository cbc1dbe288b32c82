/** Proxies between one command and the nodes, which refuse one of its requests or cut the reply short. */
import { AsyncLocalStorage } from "node:async_hooks";
import { once } from "node:events";
import { createServer as createHttpServer, request } from "node:http";
import { type AddressInfo, connect, createServer, type Server, Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { vi } from "vitest";
import { ReplyParser } from "../../../src/cli/shared/resp/reply-parser.ts";

export type Harm = "refused" | "cut short";

export interface Interference {
  /** Other requests pass uncounted. */
  readonly counted: RegExp;
  /** So many requests pass, and the next is harmed. Later ones pass again, so a command may wrongly go on. */
  readonly fault?: { readonly after: number; readonly harm: Harm };
}

/** Notes a request, and says what happens to it. */
type Judge = (request: string) => Harm | undefined;

const HOST = "127.0.0.1";
const REFUSAL = "The test refuses this.";
/** Greetings, and the brackets of a transaction, which fails by a refusal between them. */
const UNCOUNTED = /^(ping|auth|hello|kvorum|multi|exec|discard)$/i;

/**
 * Commands follow the addresses that nodes advertise, so a proxy in `--url` would be bypassed. Instead, each
 * connection that `run` opens to one of the ports is diverted.
 */
export async function interfere<T>(
  ports: { readonly http: readonly number[]; readonly resp: readonly number[] },
  { counted, fault }: Interference,
  run: () => Promise<T>,
): Promise<{ readonly result: T; readonly requests: readonly string[] }> {
  const requests: string[] = [];
  const judge: Judge = (what) => {
    if (!counted.test(what)) return undefined;
    return requests.push(what) - 1 === fault?.after ? fault.harm : undefined;
  };
  const proxies = new Map<number, Server>();
  for (const port of ports.http) proxies.set(port, httpProxy(port, judge));
  for (const port of ports.resp) proxies.set(port, respProxy(port, judge));
  const sockets: Socket[] = [];
  for (const proxy of proxies.values())
    await once(proxy.on("connection", (socket) => sockets.push(socket)).listen(0, HOST), "listening");

  const inCommand = new AsyncLocalStorage<true>();
  const original = Reflect.get(Socket.prototype, "connect") as (...args: unknown[]) => Socket;
  const spy = vi.spyOn(Socket.prototype, "connect").mockImplementation(function (
    this: Socket,
    ...args: unknown[]
  ) {
    // `net.connect` passes its arguments as one array.
    const list = (Array.isArray(args[0]) ? args[0] : args) as { port?: number | string }[];
    const proxy = inCommand.getStore() && proxies.get(Number(list[0]?.port));
    if (proxy) list[0] = { ...list[0], port: (proxy.address() as AddressInfo).port };
    return original.apply(this, args);
  });
  try {
    return { result: await inCommand.run(true, run), requests };
  } finally {
    spy.mockRestore();
    inCommand.disable();
    for (const proxy of proxies.values()) proxy.close();
    for (const socket of sockets) socket.destroy();
  }
}

function httpProxy(port: number, judge: Judge): Server {
  return createHttpServer((incoming, outgoing) => {
    const { method, url: path, headers, socket } = incoming;
    const harm = judge(`${method} ${path}`);
    const hangUp = (): void => void socket.destroy();
    if (harm === "refused") {
      const error = { code: "forbidden", message: REFUSAL, definite: true };
      incoming.resume().once("end", () => {
        outgoing.writeHead(403, { "content-type": "application/json" }).end(JSON.stringify({ error }));
      });
      return;
    }
    const forwarded = request({ host: HOST, port, method, path, headers, agent: false }, (answer) => {
      const passOn = (body: Buffer): void => {
        outgoing.writeHead(answer.statusCode!, answer.headers);
        if (harm === undefined) outgoing.end(body);
        else if (body.length === 0) hangUp();
        else outgoing.write(body.subarray(0, body.length >> 1), hangUp);
      };
      buffer(answer).then(passOn, hangUp);
    });
    incoming.pipe(forwarded.on("error", hangUp));
  });
}

function respProxy(port: number, judge: Judge): Server {
  return createServer({ noDelay: true }, (client) => {
    const node = connect({ port, host: HOST, noDelay: true });
    const [commands, replies] = [new ReplyParser(), new ReplyParser()];
    let unanswered = 0;
    let isCut = false;
    client.on("error", () => node.destroy()).on("close", () => node.destroy());
    node.on("error", () => client.destroy()).on("close", () => client.end());
    client.on("data", (chunk: Buffer) => {
      commands.push(chunk);
      for (let command = commands.next(); command !== undefined && !isCut; command = commands.next()) {
        const words = (command as Uint8Array[]).map((word) => Buffer.from(word).toString("latin1"));
        const harm = UNCOUNTED.test(words[0]!) ? undefined : judge(words[0]!);
        // The node itself refuses an unknown command, in its turn, and aborts a transaction for it.
        const sent = harm === "refused" ? ["unwanted"] : words;
        node.write(
          `*${sent.length}\r\n${sent.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`,
          "latin1",
        );
        unanswered++;
        isCut = harm === "cut short";
      }
    });
    node.on("data", (chunk: Buffer) => {
      replies.push(chunk);
      while (replies.next() !== undefined) unanswered--;
      const text = chunk
        .toString("latin1")
        .replace(/-ERR unknown command .unwanted.*/i, `-NOPERM ${REFUSAL}`);
      if (isCut && unanswered === 0) client.end(text.slice(0, -2), "latin1");
      else client.write(text, "latin1");
    });
  });
}

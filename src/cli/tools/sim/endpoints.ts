/**
 * Runs the server's Redis connections, keyspace notifications and event streams on simulated nodes. Ports, TLS,
 * logins and the routes of HTTP are left out.
 */
import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { Failure, type Reply } from "../../../core/reply.ts";
import { SILENT } from "../../../core/silent-logger.ts";
import type { Node } from "../../../node/node.ts";
import { Listening } from "../../../server/http/channels/listening.ts";
import { RespConnection } from "../../../server/resp/connection.ts";
import { RespServer } from "../../../server/resp/server.ts";
import { Security } from "../../../server/security/security.ts";
import type { Application } from "../../../sim/application/application.ts";
import { currentRuntime, runAs, type Runtime } from "../../../sim/application/globals.ts";
import { textOf } from "../../../sim/operations/workload.ts";
import type { SimulatedClock } from "../../../sim/simulated-clock.ts";
import type { SimulatedHost } from "../../../sim/simulated-host.ts";
import type { SimulatedRandom } from "../../../sim/simulated-random.ts";
import type { Endpoints, Hearer, RedisLine } from "../../../sim/workloads/subscribers/endpoints.ts";
import { meaningOf } from "../../shared/resp/failures.ts";
import { ReplyParser } from "../../shared/resp/reply-parser.ts";
import { Wire } from "./wire.ts";

const SWEEP_MS = 1000;
const WATCH_MS = 1;
const CLOSED = new Failure("The connection has closed.", "unknown");

class PortlessServer extends RespServer {
  readonly #clock: SimulatedClock;

  constructor(node: Node, clock: SimulatedClock) {
    const security = new Security({ node, log: SILENT, trustNetwork: true });
    super({ node, host: "", port: 0, log: SILENT, security });
    this.#clock = clock;
    this.shared.notifications.flags = "K$";
    setInterval(() => {
      this.shared.stranded.sweep();
      this.shared.notifications.follow();
    }, SWEEP_MS);
  }

  /** A tick of the real process would come after many simulated events. */
  override scheduleFlush(connection: RespConnection): void {
    this.#clock.defer(() => {
      this.node.tellWatchers();
      connection.flush();
    });
  }

  adopt(wire: Wire): void {
    const connection = new RespConnection(this.shared.allClients.newId(), wire as unknown as Socket, this);
    this.clients.set(connection.id, connection);
  }
}

/** From now on, all that reaches the node's process finds virtual globals, which the server's code uses. */
function virtualize(clock: SimulatedClock, random: SimulatedRandom): void {
  const runtime: Runtime = {
    clock,
    random,
    onUncaught(error) {
      throw error;
    },
  };
  const [receive, deliver] = [clock.receive.bind(clock), clock.deliver.bind(clock)];
  clock.receive = (task, event) => receive(() => runAs(runtime, task), event);
  clock.deliver = (task) => deliver(() => runAs(runtime, task));
}

const encode = (command: readonly string[]): string =>
  `*${command.length}\r\n${command.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;

const withCode = (failure: Failure): Failure =>
  new Failure(failure.message, meaningOf(failure).definite ? "unreachable" : "unknown");

/** Returns the function that takes the bytes. */
function readReplies(take: (reply: Reply) => void): (bytes: Uint8Array) => void {
  const parser = new ReplyParser();
  return (bytes) => {
    parser.push(bytes);
    for (let reply = parser.next(); reply !== undefined; reply = parser.next()) take(reply);
  };
}

/** Returns the function that takes the bytes, which are ASCII. */
function readEvents(take: (event: string, data: string) => void): (bytes: Uint8Array) => void {
  let rest = "";
  return (bytes) => {
    const blocks = (rest + textOf(bytes)!).split("\n\n");
    rest = blocks.pop()!;
    for (const block of blocks) {
      const [, event, data] = /^event: (\w+)\n(?:id: .*\n)?data: (.*)$/.exec(block) ?? [];
      if (event !== undefined) take(event, data!);
    }
  };
}

export function channelEndpoints({ cluster, random: shared }: Application): Endpoints {
  const random = shared.fork("endpoints");
  const servers = new WeakMap<Node, PortlessServer>();
  const virtualized = new WeakSet<SimulatedClock>();

  function startServers(): void {
    for (const { node, clock } of cluster.hosts) {
      if (node === null || clock === null || virtualized.has(clock)) continue;
      virtualized.add(clock);
      virtualize(clock, random);
      clock.defer(() => servers.set(node, new PortlessServer(node, clock)));
    }
  }

  /** As in a real process, the server is there before its node is ready. */
  function watchHosts(): void {
    startServers();
    cluster.scheduler.after(WATCH_MS, watchHosts);
  }

  /** Null: the node is down, and `onClose` follows. */
  function dial(
    { node, clock }: SimulatedHost,
    events: { onData(bytes: Uint8Array): void; onClose(): void },
    accept: (server: PortlessServer, wire: Wire) => void,
  ): Wire | null {
    const client = currentRuntime()!.clock;
    const delay = random.between(0.05, 1);
    if (node === null || clock === null) {
      client.setTimer(delay, events.onClose);
      return null;
    }
    startServers();
    const wire = new Wire({ scheduler: cluster.scheduler, delay, client, node: clock, ...events });
    clock.defer(() => accept(servers.get(node)!, wire));
    return wire;
  }

  const adopt = (server: PortlessServer, wire: Wire): void => server.adopt(wire);

  function connect(host: SimulatedHost): RedisLine {
    const waiting: (((reply: Reply) => void) | null)[] = [];
    let isOpen = true;
    const onData = readReplies((reply) =>
      waiting.shift()?.(reply instanceof Failure ? withCode(reply) : reply),
    );
    const onClose = (): void => {
      isOpen = false;
      for (const answer of waiting.splice(0)) answer?.(CLOSED);
    };
    const wire = dial(host, { onData, onClose }, adopt);
    return {
      get isOpen() {
        return isOpen;
      },
      send: (...commands) =>
        new Promise((answer) => {
          if (!isOpen) return answer(CLOSED);
          waiting.push(...commands.slice(1).map(() => null), answer);
          wire?.send(Buffer.from(commands.map(encode).join("")));
        }),
      close: () => wire?.hangUp(),
    };
  }

  function subscribe(
    host: SimulatedHost,
    names: readonly string[],
    isPattern: boolean,
    hearer: Hearer,
  ): void {
    const onData = readReplies((reply) => {
      if (reply instanceof Failure) {
        wire!.hangUp();
        return hearer.onEnd();
      }
      const parts = reply as readonly Reply[];
      if (textOf(parts[0])!.endsWith("message"))
        hearer.onMessage(textOf(parts.at(-2))!, textOf(parts.at(-1))!);
      else if (parts[2] === names.length) hearer.onConfirmed();
    });
    const wire = dial(host, { onData, onClose: hearer.onEnd }, adopt);
    wire?.send(Buffer.from(encode([isPattern ? "PSUBSCRIBE" : "SUBSCRIBE", ...names])));
  }

  function listen(host: SimulatedHost, text: string, isPattern: boolean, hearer: Hearer): void {
    const name = Buffer.from(text);
    const onData = readEvents((event, data) => {
      if (event === "message") {
        const { channel, message } = JSON.parse(data) as { channel: string; message: string };
        hearer.onMessage(channel, message);
      } else if (event !== "end") hearer.onConfirmed();
    });
    dial(host, { onData, onClose: hearer.onEnd }, ({ node: { channels } }, wire) =>
      channels.join(name, (failure) => {
        const subscription = { name, isPattern, isResumed: false, rate: Infinity, admits: () => true };
        if (failure !== null || wire.destroyed) wire.end();
        else void new Listening(channels, subscription, wire as unknown as ServerResponse);
      }),
    );
  }

  watchHosts();
  return { connect, subscribe, listen };
}

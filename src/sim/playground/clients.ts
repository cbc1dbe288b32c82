/** The visitor's clients. Each request is one attempt at one node: retrying is up to the visitor. */
import { ERRORS } from "../../core/errors.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { CallOptions } from "../../node/api.ts";
import { SeenPositions } from "../../node/requests/seen-positions.ts";
import type { SimulatedHost } from "../simulated-host.ts";
import { type Command, keysOf, parseCommand } from "./command.ts";
import type { OperationView } from "./frame.ts";
import { LIMITS, PlaygroundError, type RequestAction } from "./history.ts";
import type { Wording } from "./messages.ts";
import { bytesOf, clip, plainReply, replyText, textOf } from "./text.ts";
import type { Traffic } from "./traffic.ts";
import { given, type World } from "./world.ts";

interface Call {
  readonly id: number;
  readonly request: RequestAction;
  readonly command: Command;
  /** An earlier attempt may have taken effect. */
  inDoubt: boolean;
}

const DEFAULT_TIMEOUT_MS = 1000;
/** Longer than the maximum clock skew. */
const REQUEST_ID_LIFETIME_MS = 24 * 3_600_000;
const SHOWN_KEYS = 32;
const PENDING = { state: "pending", completedAt: null, result: null, reply: null } as const;

export const isNodeName = (name: string): boolean => /^n\d+$/.test(name);

const wording = (type: string, label: string, fields: Wording["fields"]): Wording => ({
  topic: "client",
  type,
  label: clip(label, 60),
  shard: null,
  fields,
});

export class PlaygroundClients {
  operations: readonly OperationView[] = [];
  /** The keys most recently named in requests. */
  keys: readonly string[] = [];
  readonly #world: World;
  readonly #traffic: Traffic;
  readonly #calls: Call[] = [];
  /** By client: what it has written and read at any node, which its sequential reads must see. */
  readonly #positions = new Map<string, SeenPositions>();

  constructor(world: World, traffic: Traffic) {
    this.#world = world;
    this.#traffic = traffic;
  }

  request(request: RequestAction): void {
    const { client, node, requestId = false } = request;
    const host = this.#world.host(node);
    const command = parseCommand(request.command);
    if (isNodeName(client)) throw new PlaygroundError(`${client} is a name for a node.`);
    if (new Set([client, ...this.operations.map((it) => it.client)]).size > LIMITS.clients)
      throw new PlaygroundError(`There are at most ${LIMITS.clients} clients.`);
    if (command.type === "calls")
      this.keys = [...new Set([...this.keys, ...keysOf(command.calls).map(textOf)])].slice(-SHOWN_KEYS);
    const call = { id: this.#calls.length + 1, request, command, inDoubt: false };
    this.#calls.push(call);
    this.operations = [
      ...this.operations,
      {
        id: call.id,
        client,
        node,
        command: request.command,
        requestId,
        ...given({ consistency: request.consistency, quorum: request.quorum, ack: request.ack }),
        attempts: 0,
        invokedAt: this.#world.now,
        ...PENDING,
      },
    ];
    this.#attempt(call, host);
  }

  retry(id: number, node: string | undefined): void {
    const call = this.#calls[id - 1];
    if (call === undefined) throw new PlaygroundError(`There is no operation ${id}.`);
    const view = this.#view(call);
    if (view.state === "ok") throw new PlaygroundError(`${view.command} has its answer already.`);
    const host = this.#world.host(node ?? view.node);
    call.inDoubt = view.state !== "failed";
    this.#attempt(call, host);
  }

  #view({ id }: Call): OperationView {
    return this.operations[id - 1]!;
  }

  #update(call: Call, change: Partial<OperationView>): void {
    this.operations = this.operations.with(call.id - 1, { ...this.#view(call), ...change });
  }

  #attempt(call: Call, host: SimulatedHost): void {
    const world = this.#world;
    const {
      client,
      command,
      requestId,
      consistency,
      quorum,
      ack,
      timeout = DEFAULT_TIMEOUT_MS,
    } = call.request;
    const attempts = this.#view(call).attempts + 1;
    this.#update(call, { ...PENDING, attempts, node: host.name });
    world.tell(
      "client",
      client,
      `${client} sends ${command} to ${host.name}${attempts > 1 ? " again" : ""}.`,
    );
    const end = (reply: Reply): boolean => {
      const view = this.#view(call);
      const isAwaited = view.attempts === attempts && view.state === "pending";
      if (isAwaited) this.#complete(call, reply);
      return isAwaited;
    };
    const answer = (reply: Reply): void => {
      const text = clip(replyText(reply));
      const label = reply instanceof Failure ? (reply.code ?? text) : text;
      this.#traffic.send(
        host.name,
        client,
        wording("reply", label, { operation: call.id, reply: text }),
        () => end(reply),
      );
    };
    world.at(world.now + timeout, () => end(new Failure(`no answer within ${timeout} ms`, "timeout")));
    const choices = given({ consistency, quorum, ack });
    const positions = this.#positions.get(client) ?? new SeenPositions();
    this.#positions.set(client, positions);
    // The node gives up first, so that its reason reaches the client.
    const options = { ...choices, positions, timeout: Math.ceil(timeout * 0.8) };
    const fields = { operation: call.id, command, ...choices, ...given({ requestId }) };
    this.#traffic.send(client, host.name, wording("request", command, fields), () => {
      if (host.node === null) answer(new Failure("connection refused"));
      else host.clock!.deliver(() => execute(host, call, options, answer));
      return true;
    });
  }

  #complete(call: Call, reply: Reply): void {
    const { client, command } = call.request;
    const result = clip(replyText(reply), 400);
    const mayHaveHappened = ({ code }: Failure): boolean =>
      call.inDoubt || (code !== null && !ERRORS[code].definite);
    const state = !(reply instanceof Failure) ? "ok" : mayHaveHappened(reply) ? "unknown" : "failed";
    this.#update(call, { state, result, reply: plainReply(reply), completedAt: this.#world.now });
    const sentences = {
      ok: `${client} gets ${result} for ${command}.`,
      failed: `${client}'s ${command} fails: ${result}`,
      unknown: `${client} cannot tell what became of ${command}: ${result}`,
    };
    this.#world.tell("client", client, sentences[state]);
  }
}

function execute(
  host: SimulatedHost,
  { id, request, command }: Call,
  chosen: CallOptions,
  done: (reply: Reply) => void,
): void {
  const node = host.node!;
  if (command.type === "publish") return node.channels.publish(command.channel, command.message, done);
  const wall = Math.floor(host.clock!.wall());
  const calls = command.calls.map(({ spec, args }) => ({
    spec,
    args: spec.resolve?.(args, wall) ?? args,
    database: 0,
  }));
  const hasId = request.requestId === true && calls.some(({ spec }) => spec.access === "write");
  const envelope = {
    kind: "idempotency",
    key: bytesOf(`request ${id}`),
    lifetime: REQUEST_ID_LIFETIME_MS,
  } as const;
  const options = hasId ? { ...chosen, envelope } : chosen;
  if (calls.length === 1) node.execute(calls[0]!, options, done);
  else node.transaction(calls, [], options, done);
}

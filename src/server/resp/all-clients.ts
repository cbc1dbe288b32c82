/**
 * The Redis clients of the whole cluster. Behind one address, a command and the clients that it names arrive at any
 * nodes, so ids are unique across nodes, and CLIENT LIST, KILL and UNBLOCK ask each node that is up.
 */
import { randomInt } from "node:crypto";
import { Failure } from "../../core/reply.ts";
import { SINCE } from "../../core/versions.ts";
import type { KvorumNode } from "../../node/api.ts";

/** It concerns the clients that fit all of its conditions. */
export interface ClientsRequest {
  readonly action: "list" | "kill" | "time-out" | "fail";
  /** The id and the address of the client that asks. */
  readonly caller: readonly [id: number, peer: string];
  ids?: readonly number[];
  peer?: string;
  local?: string;
  user?: string;
  type?: string;
  minAgeMs?: number;
  skipsCaller?: boolean;
}

/** Carries the request out at one port. Returns a text for each client that it has reached. */
type Port = (request: ClientsRequest) => readonly string[];

type Host = Pick<KvorumNode, "nodes" | "inquiries" | "clusterVersion" | "isCutOff">;

const TOPIC = "redis-clients";

const incomplete = (why: string): Failure =>
  new Failure(
    `TRYAGAIN ${why}, so the command may have missed clients. After KVORUM CLUSTER ON it covers this node only.`,
  );

export class AllClients {
  readonly ports = new Set<Port>();
  readonly #node: Host;
  /** From a random start, ids differ from those of other nodes and of earlier runs, and stay far below 2^53. */
  #lastId = randomInt(2 ** 40, 2 ** 48);

  constructor(node: Host) {
    this.#node = node;
    node.inquiries.serve(TOPIC, (request: ClientsRequest) => this.here(request));
  }

  newId(): number {
    return ++this.#lastId;
  }

  here(request: ClientsRequest): string[] {
    return [...this.ports].flatMap((port) => port(request));
  }

  /** A node that is down has no clients, and one that is cut off drops them (`stranded.ts`). */
  everywhere(request: ClientsRequest, done: (reached: readonly string[] | Failure) => void): void {
    const node = this.#node;
    let reached = this.here(request);
    const hasAll = (): boolean => reached.length === request.ids?.length;
    if (hasAll() || (node.clusterVersion ?? 0) < SINCE.allClients) return done(reached);
    const others = node.nodes().filter(({ id, up }) => up && id !== node.inquiries.self);
    let failure = node.isCutOff() ? incomplete("This node is cut off from the others") : null;
    let awaited = others.length;
    if (awaited === 0) return done(failure ?? reached);
    for (const { id, name } of others)
      node.inquiries.ask<string[]>(id, TOPIC, request, (theirs) => {
        if (theirs === null) failure = incomplete(`The node ${name} did not answer`);
        else reached = reached.concat(theirs);
        if (--awaited === 0) done(failure === null || hasAll() ? reached : failure);
      });
  }
}

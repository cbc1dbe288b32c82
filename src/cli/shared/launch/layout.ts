/**
 * Where the nodes of a cluster on this machine live, and the arguments that start them. Shared by `kvorum dev`,
 * `kvorum chaos`, the benchmarks, the examples and the tests.
 */
import { join } from "node:path";

export const HOST = "127.0.0.1";
const PORTS_PER_NODE = 10;
export const MAX_NODES = 32;

export interface Ports {
  readonly resp: number;
  readonly http: number;
  readonly peer: number;
  /** For cluster-aware Redis clients. Absent: that port stays closed. */
  readonly cluster?: number;
}

export interface NodeLayout extends Ports {
  /** From 1. */
  readonly number: number;
  readonly name: string;
  /** Where it listens; `HOST` if absent. */
  readonly host?: string;
  readonly region?: string;
  readonly weight?: number;
  readonly dataDir: string;
  readonly logFile: string;
}

/** A node's four ports in a row. */
export const portsFrom = (first: number): Required<Ports> => ({
  resp: first,
  http: first + 1,
  peer: first + 2,
  cluster: first + 3,
});

/** Node i's ports start at base + 10·(i−1). */
export const nodeLayout = (number: number, basePort: number, directory: string): NodeLayout => ({
  ...filesOf(number, directory),
  ...portsFrom(basePort + PORTS_PER_NODE * (number - 1)),
});

export function filesOf(number: number, directory: string): Omit<NodeLayout, keyof Ports> {
  const name = `n${number}`;
  return { number, name, dataDir: join(directory, name), logFile: join(directory, "logs", `${name}.log`) };
}

/** The port of `kvorum dev` itself: the last of the first node's ten. */
export const consolePort = (basePort: number): number => basePort + PORTS_PER_NODE - 1;

/** 2, "2" and "n2" are the second node; null when it is no node's number. */
export function nodeNumber(text: string): number | null {
  const match = /^n?([1-9]\d?)$/.exec(text);
  const number = match === null ? 0 : Number(match[1]);
  return number >= 1 && number <= MAX_NODES ? number : null;
}

export function portsFit(nodes: number, basePort: number): boolean {
  return basePort >= 1 && basePort + PORTS_PER_NODE * (nodes - 1) + 3 <= 65_535;
}

type Peer = Pick<NodeLayout, "name" | "host" | "peer">;

/** How a node is started: as a founder with the others, or into a cluster that exists. */
export type Entry = { readonly initial: readonly Peer[] } | { readonly join: readonly Peer[] };

/** The arguments of `kvorum serve` that every launched node needs. Tests pass them to earlier releases too. */
export function serveArguments(node: Ports & Pick<NodeLayout, "name" | "dataDir">): string[] {
  return [
    ["serve"],
    ["--name", node.name],
    ["--data-dir", node.dataDir],
    ["--resp-port", String(node.resp)],
    ["--http-port", String(node.http)],
    ["--peer-port", String(node.peer)],
  ].flat();
}

export function entryArguments(entry: Entry): string[] {
  const address = (node: Peer): string => `${hostOf(node)}:${node.peer}`;
  return "initial" in entry
    ? ["--initial", entry.initial.map((node) => `${node.name}=${address(node)}`).join(",")]
    : ["--join", entry.join.map(address).join(",")];
}

export const hostOf = (node: Pick<NodeLayout, "host">): string => node.host ?? HOST;

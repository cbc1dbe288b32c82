/**
 * Expands one machine's options into those of N nodes, for `--processes N`. Pure: the same options must give
 * the same plan on every start, since a node is identified by its directory and address.
 *
 *   process   name      data directory        ports
 *   1         n1        DIR                   as given, and one of its own for Redis clients
 *   2         n1.2      DIR/processes/2       the same, a stride higher
 *   3         n1.3      DIR/processes/3       two strides higher
 *
 * The first process keeps the machine's directory, peer port and HTTP port, so a machine that ran one process
 * can switch to several. All processes share the given RESP port.
 */
import { join } from "node:path";
import type { Address } from "../../core/world.ts";
import type { NamedAddress } from "./kinds.ts";
import { type Machine, machineOf } from "./machine.ts";
import type { Contradiction, ServerOptions } from "./schema.ts";

export type ProcessOptions = ServerOptions & { readonly machine?: Machine };

export interface MachinePlan {
  /** The options of each process, in order; every one a complete set for one node. */
  readonly processes: readonly ProcessOptions[];
  /** The RESP address shared by all processes. */
  readonly shared: Address;
  /** Warnings about settings that are allowed but noteworthy. */
  readonly warnings: readonly string[];
}

/**
 * The offset of the per-process RESP ports from the shared one. The three ports in between have other uses.
 */
const OWN_RESP_DISTANCE = 4;
const MAX_NAME_LENGTH = 63;

/** `n1`, then `n1.2`, `n1.3`, … */
export const processName = (machine: string, number: number): string =>
  number === 1 ? machine : `${machine}.${number}`;

/** Where process `number` keeps its data. */
export const processDirectory = (dataDir: string, number: number): string =>
  number === 1 ? dataDir : join(processesDirectory(dataDir), String(number));

/** Holds the directories of all processes but the first. */
export const processesDirectory = (dataDir: string): string => join(dataDir, "processes");

export function planProcesses(options: ServerOptions): MachinePlan {
  const { founders, machines } = founding(options);
  const processes = numbers(options).map((number): ProcessOptions => {
    const name = processName(options.name, number);
    return {
      ...options,
      ...portsOf(options, number),
      ...entryOf(options, founders, name),
      name,
      dataDir: processDirectory(options.dataDir, number),
      zone: options.zone ?? options.name,
      processes: 1,
      limits: { ...options.limits, memoryBytes: Math.floor(options.limits.memoryBytes / options.processes) },
      processRespPort: null,
      machine: machineOf(options),
    };
  });
  const alone = options.join.length === 0 && machines === 1;
  return {
    processes,
    shared: { host: options.host, port: options.respPort },
    warnings:
      alone && (options.defaultReplicas ?? 0) > 1
        ? [
            "until other machines join, all replicas are on this one, and do not survive the loss of the machine or of its disk",
          ]
        : [],
  };
}

/** Returns the reasons why no plan is possible; empty if one is. */
export function planProblems(options: ServerOptions): readonly Contradiction[] {
  const found: Contradiction[] = [];
  const { founders } = founding(options);
  if (
    options.defaultReplicas !== null &&
    options.join.length === 0 &&
    options.defaultReplicas > founders.length
  ) {
    found.push({
      options: ["defaultReplicas", "initial", "processes"],
      problem: `defaultReplicas ${options.defaultReplicas} needs as many founding nodes, and there are ${founders.length}`,
      advice: "lower defaultReplicas, or found the cluster with more nodes",
    });
  }
  if (options.processes === 1) return found;
  if (options.peerPort === 0) {
    found.push({
      options: ["processes", "peerPort"],
      problem: `peerPort 0 and processes ${options.processes}: the processes find each other by their ports`,
      advice: "choose a peerPort",
    });
  }
  const last = processName(options.name, options.processes);
  if (last.length > MAX_NAME_LENGTH) {
    found.push({
      options: ["processes", "name"],
      problem: `the last process would be called ${last}, which is longer than ${MAX_NAME_LENGTH} characters`,
      advice: "choose a shorter name",
    });
  }
  const clash = firstClash(options);
  if (clash !== null) {
    found.push({
      options: [
        "processes",
        "processPortStride",
        "respPort",
        "processRespPort",
        "httpPort",
        "peerPort",
        "clusterPort",
      ],
      problem: clash,
      advice: "choose ports that lie further apart, or another processPortStride",
    });
  }
  return found;
}

interface Founding {
  /** All processes of all founding machines; the first of each machine before the second of any. */
  readonly founders: readonly NamedAddress[];
  readonly machines: number;
}

/**
 * Expands a list of machines to all their processes, assuming the same count and stride on each. A list that
 * names a further process, such as n1.2, is taken literally, so machines of different sizes can found a
 * cluster.
 */
function founding(options: ServerOptions): Founding {
  const self = { name: options.name, host: options.advertiseHost ?? options.host, port: options.peerPort };
  const given = options.initial.length === 0 ? [self] : options.initial;
  const names = given.map(({ name }) => name);
  const further = given.filter(({ name }) => isFurtherProcess(name, names));
  const machines = given.length - further.length;
  if (further.length > 0) return { founders: given, machines };
  const founders = numbers(options).flatMap((number) =>
    given.map(({ name, host, port }) => ({
      name: processName(name, number),
      host,
      port: portFor(port, number, options),
    })),
  );
  return { founders, machines };
}

function isFurtherProcess(name: string, names: readonly string[]): boolean {
  const match = /^(.+)\.([1-9]\d*)$/.exec(name);
  return match !== null && Number(match[2]) > 1 && names.includes(match[1]!);
}

/**
 * Decides how a process enters the cluster: founders bootstrap it together, and the others join through any
 * founder.
 */
function entryOf(
  options: ServerOptions,
  founders: readonly NamedAddress[],
  name: string,
): Pick<ServerOptions, "initial" | "join"> {
  if (options.join.length > 0) return { initial: [], join: options.join };
  if (founders.some((founder) => founder.name === name)) return { initial: [...founders], join: [] };
  return { initial: [], join: founders.map(({ host, port }) => ({ host, port })) };
}

function portsOf(
  options: ServerOptions,
  number: number,
): Pick<ServerOptions, "respPort" | "httpPort" | "peerPort" | "clusterPort"> {
  const { respPort, httpPort, peerPort, clusterPort } = options;
  const ownResp = options.processRespPort ?? (respPort === 0 ? 0 : respPort + OWN_RESP_DISTANCE);
  return {
    respPort: portFor(ownResp, number, options),
    httpPort: portFor(httpPort, number, options),
    peerPort: portFor(peerPort, number, options),
    clusterPort: clusterPort === null ? null : portFor(clusterPort, number, options),
  };
}

/** Port 0 (any free port) stays 0. */
const portFor = (first: number, number: number, { processPortStride }: ServerOptions): number =>
  first === 0 ? 0 : first + processPortStride * (number - 1);

function firstClash(options: ServerOptions): string | null {
  const taken = new Map<number, string>();
  if (options.respPort !== 0) taken.set(options.respPort, "the shared RESP port");
  for (const number of numbers(options)) {
    for (const [portName, port] of Object.entries(portsOf(options, number))) {
      const use = `${portName} of ${processName(options.name, number)}`;
      if (port === null || port === 0) continue;
      if (port > 65_535) return `${use} would be ${port}, which is no port`;
      const other = taken.get(port);
      if (other !== undefined) return `port ${port} would be both ${other} and ${use}`;
      taken.set(port, use);
    }
  }
  return null;
}

const numbers = ({ processes }: ServerOptions): readonly number[] =>
  Array.from({ length: processes }, (_, index) => index + 1);

/**
 * The directory of a development cluster. A marker file identifies it and records how the cluster was
 * founded, so that no other directory is ever wiped, and the members keep their ports across restarts.
 */
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { plural } from "../../../core/text/plural.ts";
import { renameSync } from "../../../io/world/platform/rename.ts";
import { CliError, messageOf, usage } from "../../shared/failure.ts";
import { DEFAULT_DELAY_MS, regionInTurn } from "../../shared/launch/regions.ts";

/** The control socket's name in the directory. */
export const SOCKET = "dev.sock";
const MARKER = "kvorum-dev.json";
const FORMAT = 1;
/** What `kvorum dev` and its nodes make. */
const OURS = /^(n\d+(-removed-\d+)?|logs|peer\.key)$/;
/** What a project of `kvorum init` keeps in the same default directory. A cluster may live beside it, and never deletes it. */
const OF_STARTER = /^(development|production|admin\.password|reset)$/;

export interface Marker {
  readonly format: typeof FORMAT;
  readonly basePort: number;
  /** How many nodes founded the cluster; later ones joined it. */
  readonly founders: number;
  /** The numbers of its nodes now. */
  readonly nodes: readonly number[];
  /** True once it was ready for the first time: from then on a node without data has to join. */
  readonly founded: boolean;
  readonly regions?: DevRegions;
  /** By node number: the weights that were chosen with `kvorum dev add --weight`. */
  readonly weights?: Readonly<Record<number, number | undefined>>;
}

interface DevRegions {
  /** Nodes are dealt to these in turn. */
  readonly names: readonly string[];
  /** By node number: the regions that were chosen with `kvorum dev add --region`. */
  readonly chosen: Readonly<Record<number, string>>;
  readonly delayMs: number;
}

export const regionOfNode = ({ regions }: Marker, node: number): string | undefined =>
  regions && (regions.chosen[node] ?? regionInTurn(regions.names, node));

export interface Wanted {
  readonly directory: string;
  readonly fresh: boolean;
  /** Undefined: as it was, else the default. */
  readonly nodes: number | undefined;
  readonly basePort: number | undefined;
  readonly regions: readonly string[] | undefined;
  readonly delayMs: number | undefined;
}

export const DEFAULT_DIRECTORY = ".kvorum";
export const DEFAULT_NODES = 3;
export const DEFAULT_BASE_PORT = 7410;

/** Makes or checks the directory, and wipes it if that is wanted and safe. */
export function prepareDirectory(wanted: Wanted): Marker {
  const { directory } = wanted;
  const found = readMarker(directory);
  const isForeign = (name: string): boolean => name !== SOCKET && !OF_STARTER.test(name);
  if (found === null && existsSync(directory) && readdirSync(directory).some(isForeign)) {
    throw usage(
      `${directory} was not made by \`kvorum dev\` and is not empty, so it stays untouched`,
      "Choose another directory with --dir.",
    );
  }
  // Wrong options are refused before anything is deleted.
  const marker = withDelay(
    found === null || wanted.fresh ? newMarker(wanted) : continued(found, wanted),
    wanted,
  );
  if (found !== null && wanted.fresh) wipe(directory);
  mkdirSync(join(directory, "logs"), { recursive: true, mode: 0o700 });
  restrictDirectory(directory);
  writeMarker(directory, marker);
  return marker;
}

function newMarker(wanted: Wanted): Marker {
  const { regions: names } = wanted;
  const founders = wanted.nodes ?? Math.max(DEFAULT_NODES, names?.length ?? 0);
  const basePort = wanted.basePort ?? DEFAULT_BASE_PORT;
  const regions = names && { names, chosen: {}, delayMs: DEFAULT_DELAY_MS };
  return {
    format: FORMAT,
    basePort,
    founders,
    nodes: upTo(founders),
    founded: false,
    ...(regions && { regions }),
  };
}

function withDelay(marker: Marker, { delayMs }: Wanted): Marker {
  if (delayMs === undefined) return marker;
  if (marker.regions !== undefined) return { ...marker, regions: { ...marker.regions, delayMs } };
  throw usage("--delay applies between regions, and this cluster has none", "Give --regions eu,us,asia too.");
}

function continued(found: Marker, wanted: Wanted): Marker {
  if (wanted.basePort !== undefined && wanted.basePort !== found.basePort) {
    throw usage(
      `the cluster in ${wanted.directory} has base port ${found.basePort}; its nodes know each other by those ports`,
      `Leave --base-port out, or start over with --fresh, or keep a second cluster with --dir.`,
    );
  }
  const regions = found.regions?.names.join(",");
  if (wanted.regions !== undefined && wanted.regions.join(",") !== regions) {
    throw usage(
      `the cluster in ${wanted.directory} has ${regions === undefined ? "no regions" : `the regions ${regions}`}`,
      "Leave --regions out, or start over with --fresh, or keep a second cluster with --dir and --base-port.",
    );
  }
  const count = wanted.nodes ?? found.nodes.length;
  if (!found.founded) {
    const founders = wanted.nodes ?? found.founders;
    return { ...found, founders, nodes: upTo(founders) };
  }
  if (count < found.nodes.length) {
    throw usage(
      `the cluster in ${wanted.directory} has ${plural(found.nodes.length, "node")}, not ${count}`,
      "Leave --nodes out and take nodes away with `kvorum node remove`, or start over with --fresh.",
    );
  }
  const more = count - found.nodes.length;
  const nodes = [...found.nodes];
  for (let added = 0; added < more; added++) nodes.push(nextNumber(nodes));
  return { ...found, nodes };
}

/**
 * Restricts the directory to its owner, unless it holds other files. Nodes restrict their own directories.
 */
function restrictDirectory(directory: string): void {
  const names = readdirSync(directory);
  if (names.every((name) => OURS.test(name) || name === MARKER || name === SOCKET))
    chmodSync(directory, 0o700);
  const logs = join(directory, "logs");
  chmodSync(logs, 0o700);
  for (const name of readdirSync(logs)) chmodSync(join(logs, name), 0o600);
}

const upTo = (count: number): number[] => Array.from({ length: count }, (_, index) => index + 1);

/** A number that no node of the cluster has or had: a removed node's directory may still lie there. */
export const nextNumber = (nodes: readonly number[]): number => Math.max(0, ...nodes) + 1;

/** Throws when a marker is there and cannot be understood. */
export function readMarker(directory: string): Marker | null {
  const path = join(directory, MARKER);
  if (!existsSync(path)) return null;
  let marker: Partial<Marker>;
  try {
    marker = JSON.parse(readFileSync(path, "utf8")) as Partial<Marker>;
  } catch (error) {
    throw new CliError(
      `cannot read ${path}: ${messageOf(error)}`,
      "Repair it, or delete the directory by hand.",
    );
  }
  if (marker.format !== FORMAT) {
    throw new CliError(
      `${path} has format ${String(marker.format)}; this version reads format ${FORMAT}`,
      "Use the version of Kvorum that made it, or another directory (--dir).",
    );
  }
  return marker as Marker;
}

export function writeMarker(directory: string, marker: Marker): void {
  const path = join(directory, MARKER);
  writeFileSync(`${path}.new`, `${JSON.stringify(marker, null, 2)}\n`, { mode: 0o600 });
  renameSync(`${path}.new`, path);
}

/** Deletes only what `kvorum dev` creates, the marker last. */
function wipe(directory: string): void {
  const ours = readdirSync(directory).filter((name) => OURS.test(name));
  for (const name of [...ours, MARKER]) rmSync(join(directory, name), { recursive: true, force: true });
}

/** Nothing in it, or nothing but our own control socket. */
export function isEmpty(directory: string): boolean {
  return !existsSync(directory) || readdirSync(directory).every((name) => name === SOCKET);
}

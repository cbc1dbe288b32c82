/** Regions for the nodes of `kvorum dev` and `kvorum chaos`: their flags, and the links between them. */
import { durationAmbiguity, parseDuration } from "../../../core/text/quantities.ts";
import { formatAddress } from "../../../io/transport/address.ts";
import { identifier } from "../../../server/options/kinds.ts";
import { usage } from "../failure.ts";
import { hostOf } from "./layout.ts";
import type { NodeProcess } from "./node-process.ts";

export const DEFAULT_DELAY_MS = 40;
const MAX_DELAY_MS = 500;

export const DELAY_OPTION = [
  "--delay <duration>",
  `one way between two regions, up to ${MAX_DELAY_MS}ms (default: ${DEFAULT_DELAY_MS}ms)`,
] as const;

export function regionOf(flag: string, text: string): string {
  const parsed = identifier.safeParse(text);
  if (!parsed.success)
    throw usage(
      `${flag}: "${text}" is not the name of a region`,
      "Use letters, digits, dots and dashes: eu-west.",
    );
  // Commands take a region wherever they take a node.
  if (/^(all|n?\d+)$/.test(parsed.data))
    throw usage(`${flag}: "${parsed.data}" would be taken for a node`, "Choose a name such as eu.");
  return parsed.data;
}

export function regionsOf(text: string | undefined): readonly string[] | undefined {
  const names = text?.split(",").map((name) => regionOf("--regions", name));
  const twice = names?.find((name, at) => names.indexOf(name) < at);
  if (twice === undefined) return names;
  throw usage(`--regions: ${twice} is named twice`, "For several nodes in a region, raise --nodes.");
}

export function delayOf(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const value = parseDuration(text);
  if (value !== null && value >= 0 && value <= MAX_DELAY_MS) return value;
  const why = durationAmbiguity(text) ?? `"${text}" is not a duration from 0 to ${MAX_DELAY_MS}ms`;
  throw usage(`--delay: ${why}`, "Try --delay 40ms.");
}

/** Nodes are dealt to the regions in turn, so that no region has two more than another. */
export const regionInTurn = (regions: readonly string[], node: number): string =>
  regions[(node - 1) % regions.length]!;

/** Keeps the nodes informed of where the others are, and of which regions are cut off. */
export class RegionLinks {
  readonly #delayMs: number;
  readonly #processes: () => readonly NodeProcess[];
  readonly #cut = new Set<string>();

  constructor(delayMs: number, processes: () => readonly NodeProcess[]) {
    this.#delayMs = delayMs;
    this.#processes = processes;
  }

  isCut(region: string | undefined): boolean {
    return region !== undefined && this.#cut.has(region);
  }

  setCut(region: string, isCut: boolean): void {
    if (isCut) this.#cut.add(region);
    else this.#cut.delete(region);
    this.announce();
  }

  /** Call it before a new node starts. */
  announce(): void {
    const placed = this.#processes().flatMap((process) => {
      const { region, peer } = process.node;
      const address = formatAddress({ host: hostOf(process.node), port: peer });
      return region === undefined ? [] : [{ process, region, address }];
    });
    const regionAt = Object.fromEntries(placed.map(({ address, region }) => [address, region]));
    for (const { process, region } of placed)
      process.setRegions({ own: region, delayMs: this.#delayMs, regionAt, cut: [...this.#cut] });
  }
}

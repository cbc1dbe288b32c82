/** Parses and validates the options of `kvorum bench`. */
import { ambiguity, parseBytes } from "../../../core/text/quantities.ts";
import { usage } from "../../shared/failure.ts";
import { durationOf } from "../../shared/input/duration-flag.ts";
import { numberOf, wholeOf } from "../sim/flags.ts";
import { MAX_KEYS } from "./generator/keys.ts";
import {
  ARRIVALS,
  type BenchSettings,
  CONSISTENCIES,
  DEFAULT_SETTINGS,
  DISTRIBUTIONS,
  PROTOCOLS,
  WORKLOAD_NAMES,
} from "./generator/settings.ts";

export interface BenchFlags {
  readonly url?: string;
  readonly resp?: string;
  readonly workload?: string;
  readonly protocol?: string;
  readonly keyspace?: string;
  readonly consistency?: string;
  readonly readRatio?: string;
  readonly clients?: string;
  readonly connections?: string;
  readonly pipeline?: string;
  readonly valueSize?: string;
  readonly keys?: string;
  readonly distribution?: string;
  readonly duration?: string;
  readonly requests?: string;
  readonly warmup?: string;
  readonly rate?: string;
  readonly arrivals?: string;
  readonly seed?: string;
  readonly prefix?: string;
  readonly keep?: true;
  readonly json?: true;
  readonly report?: string;
  readonly against?: string;
}

const MAX_SLOTS = 16_384;
const MAX_VALUE_BYTES = 64 * 1_048_576;

export function settingsOf(named: string | undefined, flags: BenchFlags): BenchSettings {
  const wanted = DEFAULT_SETTINGS;
  if (named !== undefined && flags.workload !== undefined && named !== flags.workload)
    throw usage(`the workload is ${named} and --workload ${flags.workload}`, "Name one of them.");
  const protocol =
    oneOf("--protocol", flags.protocol, PROTOCOLS) ?? (flags.resp === undefined ? "typed" : "resp");
  if (protocol === "typed" && flags.resp !== undefined)
    throw usage("--resp names RESP ports, and --protocol is typed", "Leave one of them out.");
  const clients = wholeOf("--clients", flags.clients, 1, MAX_SLOTS) ?? wanted.clients;
  // A Redis client waits for its answers in turn; a typed one is shared by the whole application.
  const ownConnections = protocol === "resp" ? clients : Math.min(wanted.connections, clients);
  const connections = wholeOf("--connections", flags.connections, 1, clients) ?? ownConnections;
  const pipeline = wholeOf("--pipeline", flags.pipeline, 1, MAX_SLOTS) ?? wanted.pipeline;
  if (clients * pipeline > MAX_SLOTS)
    throw usage(
      `${clients} clients with ${pipeline} requests each are more than ${MAX_SLOTS} under way`,
      "Choose fewer --clients, or a smaller --pipeline.",
    );
  const requests = wholeOf("--requests", flags.requests, 1, 1e12) ?? null;
  const duration =
    durationOf("--duration", flags.duration, 10) ?? (requests === null ? wanted.duration : null);
  const workload = oneOf("the workload", named ?? flags.workload, WORKLOAD_NAMES) ?? wanted.workload;
  if (flags.readRatio !== undefined && workload !== "mixed")
    throw usage(
      `--read-ratio is for the workload mixed, not for ${workload}`,
      "Leave it out, or run `kvorum bench mixed`.",
    );
  const rate = numberOf("--rate", flags.rate, { least: 0.1, most: 10_000_000, whole: false }) ?? null;
  if (flags.arrivals !== undefined && rate === null)
    throw usage("--arrivals is for an open loop", "Give a --rate as well.");
  return {
    workload,
    protocol,
    keyspace: flags.keyspace ?? wanted.keyspace,
    consistency: oneOf("--consistency", flags.consistency, CONSISTENCIES) ?? null,
    readRatio:
      numberOf("--read-ratio", flags.readRatio, { least: 0, most: 1, whole: false }) ?? wanted.readRatio,
    clients,
    connections,
    pipeline,
    valueSize: sizeOf(flags.valueSize) ?? wanted.valueSize,
    keys: wholeOf("--keys", flags.keys, 1, MAX_KEYS) ?? wanted.keys,
    distribution: oneOf("--distribution", flags.distribution, DISTRIBUTIONS) ?? wanted.distribution,
    duration,
    requests,
    warmup: durationOf("--warmup", flags.warmup, 0) ?? wanted.warmup,
    rate,
    arrivals: oneOf("--arrivals", flags.arrivals, ARRIVALS) ?? wanted.arrivals,
    seed: wholeOf("--seed", flags.seed, 0, Number.MAX_SAFE_INTEGER) ?? wanted.seed,
    prefix: prefixOf(flags.prefix) ?? wanted.prefix,
    keep: flags.keep === true,
  };
}

function oneOf<T extends string>(flag: string, text: string | undefined, names: readonly T[]): T | undefined {
  if (text === undefined) return undefined;
  const found = names.find((name) => name === text.trim().toLowerCase());
  if (found === undefined) throw usage(`${flag} is not "${text}"`, `There are: ${names.join(", ")}.`);
  return found;
}

function sizeOf(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const value = parseBytes(text);
  if (value !== null && value >= 1 && value <= MAX_VALUE_BYTES) return value;
  throw usage(
    `--value-size must be from 1 byte to 64 MiB; ${ambiguity(text) ?? `"${text}" is not`}`,
    "For example: --value-size 100, or 4KiB.",
  );
}

/** A colon would name a keyspace, and braces would bring all keys into one shard. */
function prefixOf(text: string | undefined): string | undefined {
  if (text === undefined || /^[A-Za-z0-9._-]{1,100}$/.test(text)) return text;
  throw usage(
    `--prefix must be letters, digits, dots, dashes and underscores, not "${text}"`,
    "For example: --prefix bench-mine-",
  );
}

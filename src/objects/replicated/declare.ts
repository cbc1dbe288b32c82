/** Declares a keyspace of replicated objects. */
import type { OptionNames } from "../../client/calls/check-options.ts";
import { checkDeclared } from "../../client/schema/declared-options.ts";
import type { OrderedOptions } from "../../client/schema/keyspace-options.ts";
import { type Opened, openedBy } from "../../client/schema/keyspaces.ts";
import { KvorumError } from "../../core/errors.ts";
import { CLASS_OPTIONS, type ClassOptions, Definition, withoutClassOptions } from "../classes/definition.ts";
import type { TraceHook } from "../classes/telemetry/trace.ts";
import type { Listed, MethodName, NamingSchemas, ObjectClass } from "../classes/types.ts";
import { DEFAULT_SNAPSHOT_EVERY } from "./follower/snapshots.ts";
import { ReplicatedKeyspace } from "./keyspace.ts";
import type { Classes } from "./replica/runner.ts";

export interface ReplicatedOf<T extends object, Checked extends string = string> extends Opened<
  ReplicatedKeyspace<T, Checked>
> {
  /** The class, and those of the earlier versions. */
  readonly classes: Classes<T>;
}

interface OwnOptions {
  /**
   * The declaration of the version before, such as `replicated(LobbyV1)`. It runs the calls that programs on
   * release 0.3.0 made since an object's last snapshot, and lets `repair` go back past the upgrade.
   */
  readonly previous?: { readonly classes: readonly { readonly version: number }[] };
  /** The number of calls after which a snapshot of a small state is written, at most five a second. Default 1000. */
  readonly snapshotEvery?: number;
  /**
   * Wraps each call that this process makes, for a span of your tracer. Call `run` at once: it sends the call, and
   * resolves when that has ended.
   */
  readonly trace?: TraceHook;
}

export type ReplicatedOptions<T> = OrderedOptions & Omit<ClassOptions<T>, "batchWrites"> & OwnOptions;

const OWN_OPTIONS: OptionNames<OwnOptions> = {
  previous: "old earlier",
  snapshotEvery: "snapshotInterval snapshotAfter",
  trace: "tracer tracing span",
};

const WITHOUT_LOG: readonly unknown[] = ["gossip", "quorum", "paxos", "etcd"];
/** A snapshot is written in one request. */
const MAX_STATE_BYTES = 40 * 1024 * 1024;

/** Declares a keyspace of replicated objects, whose callers may call only the listed `methods`. */
export function replicated<
  T extends object,
  Names extends MethodName<T>,
  Checked extends MethodName<T> = never,
>(
  Class: ObjectClass<T>,
  options: ReplicatedOptions<NoInfer<T>> & NamingSchemas<Checked> & { readonly methods: readonly Names[] },
): ReplicatedOf<Listed<T, Names>, Checked>;
/**
 * Declares a keyspace with named objects of a class. Every process or web page that opens an object holds a
 * copy, and runs all its calls in the order of one log. Methods must be synchronous and deterministic.
 */
export function replicated<T extends object, Checked extends MethodName<T> = never>(
  Class: ObjectClass<T>,
  options?: ReplicatedOptions<NoInfer<T>> & NamingSchemas<Checked>,
): ReplicatedOf<T, Checked>;
export function replicated<T extends object>(
  Class: ObjectClass<T>,
  given: ReplicatedOptions<NoInfer<T>> = {},
): ReplicatedOf<T> {
  checkDeclared(given, { ...CLASS_OPTIONS, ...OWN_OPTIONS });
  const { previous, snapshotEvery = DEFAULT_SNAPSHOT_EVERY, trace, ...others } = given;
  const definition = new Definition(Class, given, { replicated: true });
  const earlier: readonly unknown[] | undefined = previous === undefined ? [] : previous?.classes;
  if (!Array.isArray(earlier) || !earlier.every((each) => each instanceof Definition))
    refuse("previous is the declaration of the version before, such as replicated(LobbyV1).");
  if (earlier.some(({ version }) => version >= definition.version))
    refuse(`previous must have a lower version than this class, which has ${definition.version}.`);
  if (!Number.isSafeInteger(snapshotEvery) || snapshotEvery < 1)
    refuse(`snapshotEvery is a number of calls from 1, not ${snapshotEvery}.`);
  if (trace !== undefined && typeof trace !== "function") refuse("trace is a function.");
  if (definition.maxStateBytes > MAX_STATE_BYTES)
    refuse(`maxStateBytes of a replicated class is at most ${MAX_STATE_BYTES}.`);
  if (WITHOUT_LOG.includes(given.replication))
    refuse(`Objects need a log, which ${given.replication} lacks: use raft, primary, chain or active.`);
  const classes: Classes<T> = [definition, ...earlier];
  const options = withoutClassOptions(others) as OrderedOptions;
  return {
    ...openedBy(
      options,
      (caller, names) => new ReplicatedKeyspace(caller, names, classes, snapshotEvery, trace),
    ),
    classes,
  };
}

function refuse(problem: string): never {
  throw new KvorumError("bad-request", problem);
}

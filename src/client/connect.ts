/**
 * Builds the user-facing database object from a transport and the declared keyspaces.
 *
 * Only the four basic kinds of keyspaces are imported here. Any other declaration, such as `queue()`, brings its
 * own class, so a web page bundles only those that it declares. Nothing is loaded on demand. `import()` breaks
 * builds that use Rollup's or Rolldown's `output.file`, and would make a page's first transaction depend on a
 * download.
 */
import type { ClientTransport } from "../api/transport.ts";
import { KvorumError } from "../core/errors.ts";
import type { Millis } from "../core/replication/machine.ts";
import { keyspaceNameOf } from "../core/text/keyspace-name.ts";
import { Caller } from "./calls/caller.ts";
import { checkOptions, type AnyOptionNames, type OptionNames } from "./calls/check-options.ts";
import { BOUNDS, type CallDefaults, type OfAck, READ_OPTIONS } from "./calls/options.ts";
import type { directories, Directory } from "./directory/directory.ts";
import { ClientDriver, type ClientRuntime } from "./driver.ts";
import { CounterKeyspace } from "./keyspaces/counter.ts";
import { asBigint, asNumber } from "./keyspaces/integers.ts";
import { MapKeyspace } from "./keyspaces/map.ts";
import type {
  MergingCounterKeyspace,
  MergingMapKeyspace,
  MergingRegisterKeyspace,
  MergingSetKeyspace,
} from "./keyspaces/merging.ts";
import { Names } from "./schema/names.ts";
import type { PerKeyCounterKeyspace, PerKeyRegisterKeyspace } from "./keyspaces/per-key.ts";
import type { RegisterKeyspace } from "./keyspaces/register.ts";
import { SetKeyspace } from "./keyspaces/set.ts";
import { SiblingRegisterKeyspace } from "./keyspaces/sibling-register.ts";
import { type ClientStatus, DEFAULT_MACHINE_OPTIONS, type MachineOptions } from "./machine/machine.ts";
import { type ReachOptions, reachProblem } from "./machine/reach.ts";
import { opened } from "./opening.ts";
import type { QueueOf } from "./queues/declare.ts";
import type { QueueKeyspace } from "./queues/keyspace.ts";
import type {
  Acked,
  BigintCounter,
  Counter,
  Descriptor,
  MapOf,
  MergingBigintCounter,
  MergingCounter,
  MergingMapOf,
  MergingRegister,
  MergingSetOf,
  Opened,
  PerKeyBigintCounter,
  PerKeyCounter,
  PerKeyRegister,
  Register,
  SetOf,
} from "./schema/keyspaces.ts";
import type { Transactional } from "./transactions/scope.ts";
import { type TransactionOptions, transact, TRANSACTION_OPTIONS } from "./transactions/transact.ts";

/** Names that keyspaces cannot have. A `then` member would make the database look like a promise. */
const RESERVED = ["close", "status", "then"] as const;

type Reserved = { readonly [Name in (typeof RESERVED)[number]]?: never };

/**
 * Keyspaces by name: letters, digits, dots, dashes and underscores, starting with a letter. Names in the
 * cluster have no capitals: `userProfiles` is the keyspace `user-profiles`.
 */
export type Keyspaces = Readonly<Record<string, Descriptor>>;

/** The handle type of a declared keyspace. `Tx` is the transaction type of its database. */
export type KeyspaceOf<D, Tx = unknown> =
  D extends Register<infer In, infer Out>
    ? RegisterKeyspace<In, Out, ChoicesOf<D>>
    : D extends Counter
      ? CounterKeyspace<number, ChoicesOf<D>>
      : D extends BigintCounter
        ? CounterKeyspace<bigint, ChoicesOf<D>>
        : D extends SetOf<infer In, infer Out>
          ? SetKeyspace<In, Out, ChoicesOf<D>>
          : D extends MapOf<infer In, infer Out>
            ? MapKeyspace<In, Out, ChoicesOf<D>>
            : D extends QueueOf<infer In, infer Out, infer Result>
              ? QueueKeyspace<In, Out, Result, Tx>
              : D extends Opened<infer Handle>
                ? Handle
                : MergingKeyspaceOf<D>;

/** The extra write options of such a keyspace. */
type ChoicesOf<D> = D extends Acked ? OfAck : unknown;

type MergingKeyspaceOf<D> =
  D extends MergingRegister<infer In, infer Out>
    ? MergingRegisterKeyspace<In, Out>
    : D extends MergingCounter
      ? MergingCounterKeyspace
      : D extends MergingBigintCounter
        ? MergingCounterKeyspace<bigint>
        : D extends MergingSetOf<infer In, infer Out>
          ? MergingSetKeyspace<In, Out>
          : D extends MergingMapOf<infer In, infer Out>
            ? MergingMapKeyspace<In, Out>
            : PerKeyKeyspaceOf<D>;

type PerKeyKeyspaceOf<D> =
  D extends PerKeyRegister<infer In, infer Out>
    ? PerKeyRegisterKeyspace<In, Out>
    : D extends PerKeyCounter
      ? PerKeyCounterKeyspace
      : D extends PerKeyBigintCounter
        ? PerKeyCounterKeyspace<bigint>
        : never;

export type ClientOptions<K extends Keyspaces> = CallDefaults &
  ReachOptions & {
    /** Default: none, which is enough for directories. */
    readonly keyspaces?: K & Reserved;
    /** Creates missing keyspaces. Default: false, in which case a definite `unknown-keyspace` lists them. */
    readonly ensure?: boolean;
    /** Milliseconds until the opening is given up. Default 10 000. */
    readonly openTimeout?: Millis;
    /**
     * In a web page, pass `directories` from `kvorum-client` to enable `db.directory`. Not needed in Node.js.
     */
    readonly directories?: typeof directories;
    /** Limits and timeouts of the client's state machine. */
    readonly machine?: Partial<Omit<MachineOptions, keyof ReachOptions>>;
  };

const CLIENT_OPTIONS: OptionNames<ClientOptions<Keyspaces>> = {
  keyspaces: "schema",
  ensure: "create createIfMissing",
  openTimeout: "",
  directories: "",
  machine: "",
  timeout: BOUNDS.timeout,
  delivery: "",
  consistency: READ_OPTIONS.consistency,
  maxStaleness: READ_OPTIONS.maxStaleness,
  hedgeAfter: READ_OPTIONS.hedgeAfter,
  traceparent: "",
  mesh: "",
  subsetSize: "",
  clientIndex: "",
  zone: "",
  region: "",
};

const MACHINE_OPTIONS = Object.fromEntries(Object.keys(DEFAULT_MACHINE_OPTIONS).map((name) => [name, ""]));

interface Controls {
  /** Settles all open calls, releases the client's locks and ephemeral keys, and closes the transport. */
  close(): void;
  /** Returns counters of the client's current activity. */
  status(): ClientStatus;
}

/** The ordered keyspaces, as the function of a transaction has them. */
export type Transaction<K extends Keyspaces> = {
  readonly [Name in keyof K]: KeyspaceOf<K[Name]> extends Transactional<infer View> ? View : never;
};

interface Transactions<K extends Keyspaces> {
  /**
   * Runs `body` and commits all of its writes or none, across any shards of ordered keyspaces: strictly
   * serializable and exactly once. If a key that it read changes before the commit, `body` runs again, so it
   * should have no other side effects. Resolves to the result of its last run.
   *
   * Throws the error of `body` or of a refused write, or `conflict` when attempts or time run out; nothing is
   * written then. It may have committed only if the error is not `definite`.
   */
  transaction<R>(body: (tx: Transaction<K>) => R | Promise<R>, options?: TransactionOptions): Promise<R>;
}

interface Directories {
  /**
   * Returns a directory, which maps keys to the servers of a service. Needs no declaration: `name` is a key
   * in the default keyspace, or `keyspace:name`.
   */
  directory(name: string): Directory;
}

/** A keyspace that is named `transaction` or `directory` takes the place of that method. */
export type Database<K extends Keyspaces> = {
  readonly [Name in keyof K]: KeyspaceOf<K[Name], Transaction<K>>;
} & Controls &
  Omit<Transactions<K> & Directories, keyof K>;

const DEFAULT_OPEN_TIMEOUT_MS = 10_000;

/**
 * Opens a client over a transport and takes ownership of it. Throws a definite `contradiction` that lists
 * every difference between `keyspaces` and the cluster's catalog, `unreachable`, or `upgrade-pending`.
 * `transportOptions` names
 * the entries of `options` that belong to the transport.
 */
export async function openClient<const K extends Keyspaces = Record<never, never>>(
  transport: ClientTransport,
  runtime: ClientRuntime,
  options: ClientOptions<K>,
  transportOptions?: AnyOptionNames,
): Promise<Database<K>> {
  const { keyspaces = {}, ensure = false, openTimeout: timeout = DEFAULT_OPEN_TIMEOUT_MS } = options;
  const problem = reachProblem(options);
  if (problem !== null) {
    transport.close();
    throw new KvorumError("bad-request", problem);
  }
  const { mesh, subsetSize, clientIndex, zone, region } = options;
  const driver = new ClientDriver(transport, runtime, {
    ...options.machine,
    mesh,
    subsetSize,
    clientIndex,
    zone,
    region,
  });
  try {
    checkOptions(options, CLIENT_OPTIONS, transportOptions);
    checkOptions(options.machine, MACHINE_OPTIONS);
    refuseNames(Object.keys(keyspaces));
    await opened(driver, { declared: byClusterName(keyspaces), ensure, timeout });
    if (mesh === "proxy" && driver.nodes.length === 0)
      throw new KvorumError("contradiction", "The cluster has no proxies: start nodes with --mesh proxy.");
  } catch (error) {
    driver.close();
    throw error;
  }
  const caller = new Caller(driver, options);
  const controls: Controls = { close: () => driver.close(), status: () => driver.status() };
  const transactions: Transactions<K> = {
    transaction: async (body, how = {}) => {
      checkOptions(how, TRANSACTION_OPTIONS);
      return transact(caller, (tx: Transaction<K>) => body(tx), how);
    },
  };
  for (const [name, descriptor] of Object.entries<Descriptor>(keyspaces))
    caller.handles.set(name, handleOf(caller, new Names(keyspaceNameOf(name)), descriptor));
  caller.database = Object.freeze({
    ...transactions,
    directory: options.directories?.(caller, driver.status().zone) ?? refuseDirectory,
    ...Object.fromEntries(caller.handles),
    ...controls,
  });
  return caller.database as Database<K>;
}

/** Declarations of the four basic kinds are plain data, which programs may copy or write themselves. */
function handleOf(caller: Caller, names: Names, descriptor: Descriptor): object {
  switch (descriptor.kind) {
    case "opened":
      return descriptor.open(caller, names);
    case "register":
      return new SiblingRegisterKeyspace(caller, names, descriptor.values);
    case "counter":
      return new CounterKeyspace<number | bigint>(
        caller,
        names,
        descriptor.bigint === true ? asBigint : asNumber,
      );
    case "set":
      return new SetKeyspace(caller, names, descriptor.values);
    case "map":
      return new MapKeyspace(caller, names, descriptor.values);
  }
}

function refuseDirectory(): never {
  throw new KvorumError(
    "bad-request",
    'Import directories from "kvorum-client", and pass it as the option of that name.',
  );
}

function refuseNames(names: readonly string[]): void {
  const reserved = names.filter((name) => (RESERVED as readonly string[]).includes(name));
  if (reserved.length === 0) return;
  throw new KvorumError("bad-request", `A keyspace of this client cannot be named ${reserved.join(" or ")}.`);
}

/** Refuses two declarations of one keyspace, which would read each other's values. */
function byClusterName(keyspaces: Keyspaces): Keyspaces {
  const declaredAs = new Map<string, string>();
  for (const declared of Object.keys(keyspaces)) {
    const name = keyspaceNameOf(declared);
    if (declaredAs.has(name))
      throw new KvorumError(
        "bad-request",
        `${declaredAs.get(name)} and ${declared} are both the keyspace "${name}".`,
      );
    declaredAs.set(name, declared);
  }
  return Object.fromEntries([...declaredAs].map(([name, declared]) => [name, keyspaces[declared]!]));
}

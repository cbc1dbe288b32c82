/**
 * Client startup: waits until the cluster has a supported version, and the keyspaces exist, match their
 * declarations and, if just created, have leaders.
 */
import type { KeyspaceDeclaration } from "../api/keyspaces.ts";
import type { Topology } from "../api/transport.ts";
import { ERRORS, type ErrorCode, KvorumError } from "../core/errors.ts";
import type { Millis } from "../core/replication/machine.ts";
import { OLDEST_PEER_VERSION, type TimerHandle } from "../core/world.ts";
import { type Declarations, drift, isServed, missing } from "./catalog.ts";
import type { ClientDriver } from "./driver.ts";

/** How often the topology is asked for while something is waited for. */
const POLL_MS = 50;
/** Nodes that have just been upgraded raise the cluster's version within moments. */
const UPGRADE_WAIT_MS = 5000;
const TOO_OLD =
  `This client needs cluster version ${OLDEST_PEER_VERSION}. ` +
  "Upgrade all nodes to Kvorum 1.3.0 or later, and finish that upgrade, before the programs.";
/** Part of the message, since a program that fails to start prints no hint. */
const ASK_ADMIN = " Connect once as an admin, and grant this user a role in it.";

export interface OpeningOptions {
  readonly declared: Declarations;
  readonly ensure: boolean;
  readonly timeout: Millis;
}

/** Rejects with a definite error, except where it is unknown whether a keyspace was created. */
export async function opened(
  driver: ClientDriver,
  { declared: all, ensure, timeout }: OpeningOptions,
): Promise<void> {
  const declared = Object.fromEntries(Object.entries(all).filter(([, each]) => !("stored" in each)));
  const deadline = driver.clock.now() + timeout;
  for (const name of Object.keys(declared)) driver.declared.add(name);
  await topologyWhere(driver, deadline, () => true, ["unreachable"]);
  // Nodes commit to a version about a second after all have started with it.
  let first = await topologyWhere(driver, deadline, isSupported, ["upgrade-pending", TOO_OLD]);
  const isConclusive = (topology: Topology): boolean =>
    topology.catalog?.isCurrent !== false || missing(declared, topology).length === 0;
  if (!ensure && !isConclusive(first))
    first = await topologyWhere(driver, deadline, isConclusive, ["no-leader"], true);
  refuseDrift(declared, first);
  const wanted = missing(declared, first);
  if (wanted.length === 0) return;
  if (!ensure) {
    const names = wanted.map(({ name }) => `"${name}"`).join(", ");
    throw new KvorumError(
      "unknown-keyspace",
      `The cluster does not have ${names}, or this user may not read them, and ensure is not set.`,
    );
  }
  await Promise.all(wanted.map((definition) => create(driver, definition, deadline)));
  const isReady = (topology: Topology): boolean =>
    missing(declared, topology).length === 0 && isServed(declared, topology);
  // Another client may have been faster, with other options.
  refuseDrift(declared, await topologyWhere(driver, deadline, isReady, ["no-leader"]));
}

/** The client uses whatever this version has. Only what is newer needs `requireVersion`. */
const isSupported = ({ clusterVersion = 0 }: Topology): boolean => clusterVersion >= OLDEST_PEER_VERSION;

/** Rejects with `upgrade-pending` unless the cluster has this version, or soon reaches it. */
export async function requireVersion(driver: ClientDriver, version: number, refusal: string): Promise<void> {
  const suits = ({ clusterVersion = 0 }: Topology): boolean => clusterVersion >= version;
  await topologyWhere(driver, driver.clock.now() + UPGRADE_WAIT_MS, suits, ["upgrade-pending", refusal]);
}

function refuseDrift(declared: Declarations, topology: Topology): void {
  const error = drift(declared, topology);
  if (error !== null) throw error;
}

/** Polls the topology until it satisfies a condition. */
function topologyWhere(
  driver: ClientDriver,
  deadline: Millis,
  suits: (topology: Topology) => boolean,
  otherwise: ConstructorParameters<typeof KvorumError>,
  confirms = false,
): Promise<Topology> {
  return new Promise((resolve, reject) => {
    let timer: TimerHandle | null = null;
    const stop = (): void => {
      stopListening();
      stopOnRefusal();
      timer?.cancel();
    };
    const take = (topology: Topology): void => {
      if (!suits(topology)) return;
      stop();
      resolve(topology);
    };
    const stopListening = driver.onTopology(take);
    // One node's refusal matters only while no other has let the client in.
    const stopOnRefusal = driver.onRefused((error) => {
      if (driver.topology !== null) return;
      stop();
      reject(error);
    });
    const poll = (): void => {
      if (confirms) driver.transport.confirmTopology?.();
      const left = deadline - driver.clock.now();
      timer = driver.clock.setTimer(Math.min(POLL_MS, Math.max(0, left)), () => {
        if (left <= 0) {
          stop();
          reject(new KvorumError(...otherwise));
          return;
        }
        driver.transport.refresh();
        poll();
      });
    };
    poll();
    if (driver.topology !== null) take(driver.topology);
  });
}

/** Retries until success, refusal or the deadline. An existing keyspace counts as success. */
function create(
  { clock, transport }: ClientDriver,
  definition: KeyspaceDeclaration,
  deadline: Millis,
): Promise<void> {
  return new Promise((resolve, reject) => {
    // A transport may never answer: what was sent and not answered is unknown.
    let last = new KvorumError(
      "timeout",
      `The keyspace "${definition.name}" may or may not have been created.`,
    );
    const timer = clock.setTimer(deadline - clock.now(), () => reject(last));
    const attempt = (): void => {
      if (clock.now() >= deadline) return;
      transport.createKeyspace(definition, (result) => {
        if (result.ok || result.code === "exists") {
          timer.cancel();
          resolve();
          return;
        }
        const code: ErrorCode = Object.hasOwn(ERRORS, result.code) ? (result.code as ErrorCode) : "internal";
        const error = new KvorumError(
          code,
          `The keyspace "${definition.name}" was not created: ${result.message}${code === "forbidden" ? ASK_ADMIN : ""}`,
        );
        if (isWorthRetrying(error)) {
          if (!error.definite) last = error;
          clock.setTimer(POLL_MS, attempt);
          return;
        }
        timer.cancel();
        reject(error);
      });
    };
    attempt();
  });
}

const TRANSIENT: ReadonlySet<ErrorCode> = new Set([
  "not-leader",
  "no-leader",
  "overwritten",
  "overloaded",
  "closing",
  "unreachable",
]);

const isWorthRetrying = ({ code, definite }: KvorumError): boolean => !definite || TRANSIENT.has(code);

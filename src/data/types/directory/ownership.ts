/**
 * Assigns and transfers keys. An ownership ends in only two ways: the owner releases it, or the owner's lease
 * ends.
 */
import type { Release } from "../../../api/types/directory/calls.ts";
import { MAX_KEYS } from "../../../api/types/directory/limits.ts";
import { invariant } from "../../../core/assert.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import { rendezvousWinner } from "../../../core/placement/rendezvous.ts";
import { Failure } from "../../../core/reply.ts";
import { shown } from "../../engine/arguments/argument-reader.ts";
import { copyOf } from "../../engine/records/slab.ts";
import { refuse } from "../../engine/refusal.ts";
import { bucketHolder } from "./buckets.ts";
import type { DirectoryState } from "./directory.ts";
import { type Entry, type Ownership, PARKED, type Server } from "./records.ts";

/**
 * A key is dropped after this many consecutive owners failed to acquire it, so that a bad state does not
 * circulate for ever.
 */
const MAX_FAILURES = 3;

interface Succession {
  readonly state?: Uint8Array | undefined;
  /** The preferred lease for the key, and the one that gets it only if no other can. */
  readonly to?: number | undefined;
  readonly from?: number;
}

const stateId = (token: number): string => `v${token}`;

export const stateOf = ({ draft }: DirectoryState, { token, hasState }: Ownership): Uint8Array | undefined =>
  hasState === true ? draft.get(stateId(token)) : undefined;

export function dropState({ draft }: DirectoryState, ownership: Ownership): void {
  if (ownership.hasState === true) draft.delete(stateId(ownership.token));
  delete ownership.hasState;
}

function grant(
  directory: DirectoryState,
  key: string,
  entry: Entry,
  server?: Server,
  state?: Uint8Array,
): void {
  const token = directory.nextSerial();
  const lease = server?.lease ?? PARKED;
  const ownership = directory.ownerships.add(token, { token, key, lease, owners: entry.owners });
  entry.tokens.push(token);
  directory.owned.add(lease, token, token);
  if (state !== undefined) {
    ownership.hasState = true;
    directory.draft.create(stateId(token), state);
  }
  if (server === undefined) return;
  server.keys++;
  server.latest = token;
  directory.orders.add(lease, token, token);
}

function remove(directory: DirectoryState, ownership: Ownership): void {
  const { token, key, lease } = ownership;
  const entry = directory.entries.get(key);
  entry.tokens = entry.tokens.filter((other) => other !== token);
  dropState(directory, ownership);
  directory.ownerships.delete(token);
  directory.owned.delete(lease, token);
  directory.orders.delete(lease, token);
  if (ownership.recall !== undefined) {
    directory.orders.delete(lease, ownership.recall.order);
    directory.recalls.delete(lease, ownership.recall.order);
  }
  if (lease !== PARKED) directory.servers.get(lease).keys--;
  directory.noteChange(key);
}

function forgetIfUnowned(directory: DirectoryState, key: string): void {
  if (directory.entries.get(key).tokens.length > 0) return;
  directory.entries.delete(key);
  directory.root.keys--;
  directory.root.totals.forgotten++;
}

/** Gives the key the owners that it lacks. */
function fill(directory: DirectoryState, key: string, { state, to, from }: Succession): void {
  const entry = directory.entries.get(key);
  const present = directory.ownershipsOf(key);
  // Exclusive and shared owners never overlap: all of the old kind go first.
  if (present.some(({ owners }) => owners !== entry.owners)) return;
  let free = directory.up();
  if (entry.owners > 1) {
    const sharing = free.filter(
      ({ shares, lease }) => shares && !present.some((held) => held.lease === lease),
    );
    if (sharing.length + present.length > 0) free = sharing;
    else entry.owners = 1;
  }
  while (entry.tokens.length < entry.owners && free.length > 0) {
    const others = free.filter(({ lease }) => lease !== from);
    const server =
      free.find(({ lease }) => lease === to) ?? rendezvousWinner(others, binaryBytes(key)) ?? free[0]!;
    grant(directory, key, entry, server, state);
    free = entry.owners > 1 ? free.filter((other) => other !== server) : [];
  }
  if (entry.tokens.length === 0 && state !== undefined) grant(directory, key, entry, undefined, state);
  forgetIfUnowned(directory, key);
}

/** Clears an ownership that is parked, or whose lease has ended. */
export function vacate(directory: DirectoryState, ownership: Ownership): void {
  const server = directory.servers.find(ownership.lease);
  // A server that has confirmed a state may have changed it since.
  const state = ownership.token > (server?.seen ?? 0) ? stateOf(directory, ownership) : undefined;
  const to = ownership.recall?.to;
  remove(directory, ownership);
  if (server !== undefined) directory.root.totals.orphaned++;
  if (server?.ended === "forget" && state === undefined && to === undefined)
    forgetIfUnowned(directory, ownership.key);
  else fill(directory, ownership.key, { state, to });
}

/** Afterwards the key has an owner whose lease runs, unless no server is up. */
export function assign(directory: DirectoryState, key: string, to?: number): void {
  const holder = bucketHolder(directory, key);
  if (holder === undefined && directory.up().length === 0) return;
  for (const ownership of directory.ownershipsOf(key))
    if (directory.leased(ownership.lease) === undefined) vacate(directory, ownership);
  if (directory.entries.find(key) !== undefined) return;
  const { root } = directory;
  if (root.keys >= MAX_KEYS)
    refuse(
      new Failure(`ERR A directory has at most ${MAX_KEYS} keys: let servers forget idle ones.`, "too-large"),
    );
  root.keys++;
  root.totals.assigned++;
  const entry = directory.entries.add(key, { tokens: [], owners: 1, failures: 0 });
  // The holder may own the key already, so only it can pass the key on (BU2).
  if (holder === undefined) fill(directory, key, { to });
  else grant(directory, key, entry, holder);
  invariant(
    holder === undefined || directory.ownershipsOf(key)[0]?.lease === holder.lease,
    "A key's first entry has passed the holder of its bucket.",
  );
}

/** Orders the owner to release the key. */
export function recall(directory: DirectoryState, ownership: Ownership, to?: number): void {
  if (ownership.recall !== undefined) {
    ownership.recall.to = to;
    return;
  }
  const order = directory.nextSerial();
  ownership.recall = { order, at: directory.now, to };
  directory.servers.get(ownership.lease).latest = order;
  directory.orders.add(ownership.lease, order, ownership.token);
  directory.recalls.add(ownership.lease, order, ownership.token);
}

/** False: the token is not, or no longer, this server's. So a release can be repeated. */
export function release(
  directory: DirectoryState,
  server: Server,
  { token, state, forget, failed, keep, lost }: Release,
  successor?: number,
): boolean {
  const ownership = directory.ownerships.find(token);
  if (ownership?.lease !== server.lease) return false;
  const { maxValueBytes } = directory.context;
  if (state !== undefined && state.length > maxValueBytes)
    refuse(
      new Failure(
        `ERR A state has ${state.length} bytes, and the keyspace takes ${maxValueBytes}.`,
        "too-large",
      ),
    );
  const entry = directory.entries.get(ownership.key);
  entry.failures = failed === true ? entry.failures + 1 : 0;
  server.progressAt = directory.now;
  remove(directory, ownership);
  if (forget === true || entry.failures >= MAX_FAILURES) forgetIfUnowned(directory, ownership.key);
  else if (keep === true && ownership.owners === 1) {
    entry.owners = 1;
    grant(directory, ownership.key, entry, server, state && copyOf(state));
  } else {
    directory.root.totals[lost === true ? "orphaned" : "moved"]++;
    fill(directory, ownership.key, {
      state: state && copyOf(state),
      to: ownership.recall?.to ?? successor,
      from: server.lease,
    });
  }
  return true;
}

export const noServer = (why: string): never => refuse(new Failure(`NOSERVER ${why}`, "no-server"));

/** Starts moving the key to `target`, or without one to any other server. */
export function move(directory: DirectoryState, key: string, target: Server | undefined): void {
  if (target !== undefined && target.status !== "up")
    noServer(`${shown(target.name)} is ${target.status}, and takes no keys.`);
  assign(directory, key, target?.lease);
  const [ownership] = directory.ownershipsOf(key);
  if (
    ownership === undefined ||
    (target === undefined && directory.up().every(({ lease }) => lease === ownership.lease))
  )
    return noServer("No other server is up.");
  if (directory.entries.get(key).owners > 1)
    refuse(`${shown(key)} is shared: give it one owner before moving it`);
  if (ownership.lease !== target?.lease || ownership.recall !== undefined)
    for (const held of directory.ownershipsOf(key)) recall(directory, held, target?.lease);
}

/** All present owners release the key, so that each of the next ones begins with its state. */
export function share(directory: DirectoryState, key: string, wanted: number): void {
  if (directory.up().length === 0) noServer("No server is up.");
  assign(directory, key);
  const entry = directory.entries.get(key);
  const present = directory.ownershipsOf(key);
  if (wanted > 1 && !present.every(({ lease }) => directory.servers.get(lease).shares))
    refuse(`the owner of ${shown(key)} does not allow shared keys`);
  const owners = Math.max(1, Math.min(wanted, directory.up().filter(({ shares }) => shares).length));
  if (owners === entry.owners && owners === present.length) return;
  entry.owners = owners;
  for (const ownership of present) recall(directory, ownership, ownership.lease);
}

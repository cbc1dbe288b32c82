/**
 * Everything a node needs from outside: time, randomness, the network and the disk. A node uses only its
 * `World`, so the simulator can run it unchanged.
 *
 * The interface is deliberately callback-based. A callback has a defined place in the order of events, so one
 * seed replays one history, and the hot path avoids a promise per operation. No callback is called before the
 * method that takes it has returned.
 */
import type { Bytes } from "./encoding/pieces.ts";
import type { NodeId } from "./ids.ts";
import type { Millis } from "./replication/machine.ts";

export interface TimerHandle {
  cancel(): void;
}

export interface Clock {
  /** Monotonic milliseconds with fractions. Counts on while the process is stopped. */
  now(): Millis;
  /** Wall-clock milliseconds since 1970. May jump. */
  wall(): Millis;
  /**
   * Grows by the time for which the machine is suspended, which `now` leaves out. Slow, and not on every
   * system.
   */
  suspended?(): Millis;
  setTimer(delay: Millis, fire: () => void): TimerHandle;
  /**
   * Runs `task` once what the sockets and timers have for this iteration of the event loop has been delivered. A
   * node's turn may last longer (node/loop.ts).
   */
  defer(task: () => void): void;
}

export interface Random {
  /** Uniform in [0, 1). */
  next(): number;
  /** `length` random bytes; in production from the operating system's secure source. */
  bytes(length: number): Uint8Array;
}

/**
 * A disk failure. Only `full` clears by itself; every other kind is final for this process. `corrupt`: the
 * stored data is damaged. `foreign`: it is intact, but belongs to another node or a newer version.
 */
export class DiskError extends Error {
  override readonly name = "DiskError";
  /** `descriptors`: the process has none left. The data is intact, and can be opened anew once it has. */
  readonly kind: "full" | "descriptors" | "sync" | "io" | "missing" | "corrupt" | "foreign" | "locked";
  readonly path: string;
  constructor(kind: DiskError["kind"], path: string, detail: string) {
    super(`${path}: ${detail}`);
    this.kind = kind;
    this.path = path;
  }
}

/** Node-style result: exactly one of the two is set. */
export type Done<T = void> = (error: DiskError | null, value?: T) => void;

/** An open file. Operations on one file complete in the order in which they were asked for. */
export interface DiskFile {
  /** Writes all of `bytes` at `position`. Durable only after a later `sync`. */
  write(bytes: readonly Uint8Array[], position: number, done: Done): void;
  /**
   * Makes everything written before it durable (fdatasync). After a failure nothing about the file can be
   * relied upon.
   */
  sync(done: Done): void;
  /** Fewer bytes than asked for only at the end of the file. */
  read(position: number, length: number, done: Done<Uint8Array>): void;
  size(done: Done<number>): void;
  truncate(length: number, done: Done): void;
  close(done: Done): void;
}

export interface WrittenPart {
  readonly offset: number;
  readonly bytes: readonly Uint8Array[];
}

export interface FileWrite {
  readonly name: string;
  /** They do not overlap. */
  readonly parts: readonly WrittenPart[];
}

/** One node's data directory. Paths are relative to it, with `/`. */
export interface Disk {
  /**
   * `create`: fails if it exists, is filled with zeros up to `preallocate` bytes, and is durable with its
   * name when done.
   */
  create(path: string, preallocate: number, done: Done<DiskFile>): void;
  /**
   * Writes into these files of one folder, and creates those that are missing. All is durable when done. A failure or a
   * crash may leave any part of it, but changes no other byte.
   */
  write(folder: string, files: readonly FileWrite[], done: Done): void;
  open(path: string, done: Done<DiskFile>): void;
  /**
   * Replaces the file as a whole: the old or the new content is there after a crash, never a mixture. Durable
   * when done.
   */
  replace(path: string, bytes: Uint8Array, done: Done): void;
  /** The whole content; `missing` when there is no such file. */
  readAll(path: string, done: Done<Uint8Array>): void;
  /** Synchronous `readAll`, for commands; or what the file has of `part`. Throws `DiskError`. */
  readNow(path: string, part?: FilePart): Uint8Array;
  /** Names (not paths) in a folder, sorted; an empty list when it does not exist. */
  list(folder: string, done: Done<readonly string[]>): void;
  /** Durable when done. Removing what is not there is no error. */
  remove(path: string, done: Done): void;
  /**
   * As `remove`, without a sync: the file may be back after a power failure. Fails with `locked` while another
   * program holds the file.
   */
  discard(path: string, done: Done): void;
  /**
   * Gives a file, or a folder with all that is in it, another path, where nothing is yet. Durable when done.
   * Moving what is not there is no error.
   */
  move(from: string, to: string, done: Done): void;
  /** Removes a folder with all that is in it. Removing what is not there is no error. */
  removeFolder(folder: string, done: Done): void;
  /** Free bytes on the volume. */
  free(done: Done<number>): void;
  /** Bytes of the whole volume, free or not. */
  capacity(done: Done<number>): void;
  /** The ordered store in this folder, opened and recovered. `onProgress` hears what a long opening waits for. */
  openStore(folder: string, done: Done<Store>, onProgress?: (waitingFor: string) => void): void;
}

export interface FilePart {
  readonly offset: number;
  readonly length: number;
}

export type StoreOperation =
  | { readonly type: "put"; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: "delete"; readonly key: Uint8Array };

/** A frozen view of the store. Holds resources until it is released. */
export interface StoreSnapshot {
  release(): void;
}

export interface StoreRange {
  /** Inclusive lower bound. */
  readonly from: Uint8Array;
  /** Exclusive upper bound. */
  readonly to: Uint8Array;
  /** At most this many entries, and no further entry once this many bytes of keys and values are exceeded. */
  readonly limit: number;
  readonly limitBytes: number;
  /** From the last key downwards. */
  readonly reverse?: boolean;
  /** Only keys are wanted; the returned values are meaningless. */
  readonly valueless?: boolean;
  /** With `valueless`: no value is read to verify its key, as the records are only to be deleted. */
  readonly unverified?: boolean;
  readonly snapshot?: StoreSnapshot;
}

export interface StoreEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

export interface StorePage {
  readonly entries: readonly StoreEntry[];
  /** The range goes on beyond the last entry. */
  readonly more: boolean;
}

/** An embedded ordered key-value store; keys compare as unsigned bytes. */
export interface Store {
  /** Synchronous, so that commands can be applied without leaving their turn. */
  get(key: Uint8Array): Uint8Array | undefined;
  /**
   * All or nothing, and durable when done. Writes become visible to `get` in the order they were asked for.
   */
  write(operations: readonly StoreOperation[], done: Done): void;
  /** In key order. */
  range(range: StoreRange, done: Done<StorePage>): void;
  /**
   * Deletes the first keys of [from, to), some hundreds, and answers from where to go on: null when nothing
   * is left. Not atomic; safe to repeat.
   */
  clear(from: Uint8Array, to: Uint8Array, done: Done<Uint8Array | null>): void;
  /**
   * Reclaims some of the space of deleted records. Use it only when space is short, as it rewrites
   * neighbouring data. Absent in stores that free space immediately.
   */
  reclaim?(done: Done): void;
  /** Rewrites the files that hold [from, to), so that none keeps a replaced value. Absent where none would. */
  compact?(from: Uint8Array, to: Uint8Array, done: Done): void;
  /** Estimates the bytes that [from, to) takes on disk. The latest writes may be missing. Absent in wrappers. */
  sizeOf?(from: Uint8Array, to: Uint8Array, done: Done<number>): void;
  snapshot(): StoreSnapshot;
  /**
   * A write failed midway on a full volume, and the store accepts no more until it is reopened. Absent in
   * stores that recover by themselves.
   */
  readonly isStuck?: boolean;
  /**
   * The listener is called once, when background checks find corruption; every later read fails with it.
   * Absent in stores without such checks.
   */
  onDamaged?(listener: (error: DiskError) => void): void;
  /** Begins the daily sweep for deleted values. Absent in wrappers, and in stores that keep none. */
  startSweeping?(sweepFile: FileSweep): void;
  /** Absent in wrappers, and in stores that verify all their files whenever they open. */
  readonly verification?: Verification;
  close(done: Done): void;
}

/**
 * Removes the deleted values from a part of the value files, the last one below the position `below`. Answers with its
 * position, with 0 if there is no such part, or with null if it has to wait.
 */
export type FileSweep = (below: number, done: Done<number | null>) => void;

/** Lets a start rely on what was verified before it. */
export interface Verification {
  /** Whether this start may leave unchanged files of this total size to the scrubbers. */
  maySkip(bytes: number): boolean;
  /** Whether a file is as it was when the store was last open. The path begins in the store's folder. */
  isUnchanged(path: string): boolean;
  /** Lets later starts skip files. Call it once the start's checks have passed, and every read verifies its record. */
  trust(): void;
  /** Makes the next start verify everything. Later calls of `trust` have no effect. */
  distrust(): void;
}

/** Where a peer listens. */
export interface Address {
  readonly host: string;
  readonly port: number;
}

export const isSameAddress = (one: Address, other: Address): boolean =>
  one.host === other.host && one.port === other.port;

/** A member of the cluster as others know it: where it listens, as far as is known. */
export interface Peer extends Address {
  /** Other candidate addresses of the peer. */
  readonly elsewhere?: readonly Address[];
  /** The instance id of the peer's data directory. */
  readonly instance?: string | undefined;
  /** The peer is dialled only after it has connected to this node, and then until `hangUp`. */
  readonly onDemand?: boolean;
}

export interface TransportHandlers {
  /** All frames from one peer in this turn, in sending order. The receiver may keep the views. */
  onFrames(from: NodeId, frames: readonly Uint8Array[]): void;
  onUp(peer: NodeId): void;
  /** The connection is gone (reset, silence past the heartbeat limit, refused). Called once per loss. */
  onDown(peer: NodeId): void;
  /** A `call` from a process that may have no identity yet. `answer` may be called later, at most once. */
  onCall(request: Uint8Array, answer: (response: Uint8Array) => void): void;
  /** A node dialled this address expecting `member`, of a cluster to which this node does not belong. */
  onSought?(member: PeerIdentity, by: Address): void;
  /** `peer` talks to another process that runs as this node, and has refused this one for good. */
  onSupplanted?(peer: NodeId): void;
}

/** The version of the peer protocol. `SINCE` in `versions.ts` lists the rules that begin with each one. */
export const PEER_VERSION = 13;

/** That of release 1.3.0. A node links with no older one, and serves no cluster below it (`node/catalog/floor.ts`). */
export const OLDEST_PEER_VERSION = 12;

export interface PeerIdentity {
  /** 16 bytes in hex; nodes of different clusters never talk to each other. */
  readonly cluster: string;
  readonly node: NodeId;
  /** The instance id of the data directory. Peers that know a different one for this node reject it. */
  readonly instance?: string;
  /**
   * The advertised address. Peers that know a different one learn this one when the node connects to them.
   */
  readonly address?: Address;
}

/**
 * Messages between the nodes of one cluster. Frames may be lost when a connection breaks; they arrive once
 * and in order otherwise.
 */
export interface Transport {
  /**
   * From now on the node has an identity: peers may connect, and it connects to them. Until then only calls
   * work.
   */
  identify(identity: PeerIdentity, peers: ReadonlyMap<NodeId, Peer>): void;
  /**
   * The node gives up its identity: every connection to a peer is closed, and only calls work until it is
   * identified anew.
   */
  forgetIdentity(): void;
  /** Replaces the list of peers; connections to nodes no longer listed are closed. */
  setPeers(peers: ReadonlyMap<NodeId, Peer>): void;
  /** Closes the connections with a peer, if it is listed as `onDemand`. */
  hangUp(peer: NodeId): void;
  /** The address of a connected peer; null if it is not connected. */
  whereIs(peer: NodeId): Address | null;
  /**
   * Queues a frame. False: the peer is not connected or its send queue is full, and the frame was dropped.
   * Nothing is written to a socket before `flush`.
   */
  send(to: NodeId, frame: Bytes): boolean;
  /** One write per peer that has queued frames. */
  flush(): void;
  isUp(peer: NodeId): boolean;
  /** The version of the nodes' protocol that both sides know, while the peer is up; 0 otherwise. */
  versionOf(peer: NodeId): number;
  /** The peer has refused the last attempt to connect, since the two have no version in common. */
  speaksOtherVersions?(peer: NodeId): boolean;
  /** One request to an address and its response. Used to join a cluster, before the node has an identity. */
  call(
    to: Address,
    request: Uint8Array,
    timeout: Millis,
    done: (error: Error | null, response?: Uint8Array) => void,
  ): void;
  close(done: () => void): void;
}

export interface Network {
  /** Listens for peers. `done` gets an error with the reason when the address cannot be had. */
  listen(
    address: Address,
    handlers: TransportHandlers,
    done: (error: Error | null, transport?: Transport) => void,
  ): void;
}

export interface Logger {
  debug(fields: object, message: string): void;
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
}

export interface World {
  readonly clock: Clock;
  readonly random: Random;
  readonly network: Network;
  readonly disk: Disk;
  readonly log: Logger;
}

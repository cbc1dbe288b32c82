/**
 * What all replicas on a node have in common, whatever the replication protocol of their keyspace.
 *
 * A broken invariant or an unreadable disk stops the replica, and a failed log stops all replicas of the node.
 * Only the server ends the process, when storage has stopped for good.
 */
import { InvariantError } from "../../core/assert.ts";
import { CodecError } from "../../core/bytes.ts";
import type { ErrorCode } from "../../core/errors.ts";
import { type GroupId, type NodeId, type RequestId, requestId } from "../../core/ids.ts";
import type { ReplicaDescription } from "../../core/replication/replica-description.ts";
import { DiskError } from "../../core/world.ts";
import type { ShardRecords } from "../../io/storage/state/records.ts";
import type { ReplicaHost } from "./host.ts";
import type { Request } from "./request.ts";

/**
 * Where a request should be served, as far as this replica knows: here, at the group's leader, at any other
 * replica, or nowhere for now.
 */
export type Place = "here" | "leader" | "holder" | "nowhere";

/** A replica runs until it fails or is closed. Either is final, and fails the requests that wait in it. */
export abstract class HostedReplica<Host extends ReplicaHost = ReplicaHost> {
  readonly group: GroupId;
  readonly host: Host;
  readonly records: ShardRecords;
  #failure: Error | null = null;
  #isClosed = false;
  #lastRequest = 0;
  #isWithdrawn = false;
  #isMuted = false;

  constructor(group: GroupId, host: Host, records: ShardRecords) {
    this.group = group;
    this.host = host;
    this.records = records;
  }

  /** The group's leader; null if it is unknown, or the protocol has none. */
  abstract readonly leader: NodeId | null;
  abstract readonly isLeader: boolean;
  /**
   * The source of membership: the group's log, the views or acceptors in the catalog, or each replica for
   * itself once it has caught up.
   */
  abstract readonly membersBy: "log" | "views" | "acceptors" | "themselves";
  /** Whether the group is quiesced: it does no work until a request arrives. */
  abstract readonly isQuiesced: boolean;
  /** `canLog`: whether this node's disk accepts writes. */
  abstract placeOf(request: Request, canLog: boolean): Place;
  /** Serves a request that was placed here. */
  abstract take(request: Request): void;
  /** Passes what the turn has collected to the machine. */
  abstract flushTurn(): void;
  /** Tells the machine how far the other members are (H9 of core/replication/machine.ts). */
  abstract followRoundTrips(): void;
  abstract describe(): ReplicaDescription;
  /** Stops timers and queues. Waiting requests fail with `error`, or as `unknown` if they may take effect. */
  protected abstract stop(error: ErrorCode): void;
  /** Fails the requests that wait here, so that they can be tried elsewhere. The replica keeps running. */
  protected abstract dismiss(): void;

  /** This node's disk is slow, and requests go to other replicas (cluster/slow/withdrawal.ts). */
  get isWithdrawn(): boolean {
    return this.#isWithdrawn;
  }

  /** A withdrawn replica that cannot store what it gets answers no peer, and so gets no further entries. */
  get isMuted(): boolean {
    return this.#isMuted;
  }

  withdraw(isMuted: boolean): void {
    this.#isMuted = isMuted;
    if (this.#isWithdrawn) return;
    this.#isWithdrawn = true;
    this.dismiss();
  }

  rejoin(): void {
    this.#isWithdrawn = false;
    this.#isMuted = false;
  }

  wake(): void {
    // Called when this node forwards a request of the group. Only protocols with a leader need to know.
  }

  onLease(): void {
    // Called when this node's lease is granted or extended. Only protocols under views need to know.
  }

  /** This is a read replica (core/replication/read-replicas.ts). Only ordered protocols have them. */
  get isReader(): boolean {
    return false;
  }

  get failure(): Error | null {
    return this.#failure;
  }

  get isStopped(): boolean {
    return this.#failure !== null || this.#isClosed;
  }

  /** Whether the state is open, and the replica has not stopped. */
  get isRunning(): boolean {
    return !this.isStopped;
  }

  /** Stops without notifying the group. */
  close(error: ErrorCode): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.stop(error);
  }

  /** Stops and reports it, because the node's disk has failed or an invariant is broken. */
  fail(error: Error): void {
    if (this.isStopped) return;
    this.#failure = error;
    this.stop(error instanceof InvariantError ? "internal" : "storage-failed");
    this.host.onFailed(this.group, error);
  }

  /** Runs work that may meet a broken invariant or an unreadable disk. Either fails only this replica. */
  guard(work: () => void): void {
    try {
      work();
    } catch (error) {
      if (!(error instanceof InvariantError || error instanceof DiskError || error instanceof CodecError))
        throw error;
      this.fail(error);
    }
  }

  /** Has `flushTurn` called at the end of this turn. */
  schedule(): void {
    this.host.schedule(this);
  }

  newRequest(): RequestId {
    return requestId(++this.#lastRequest);
  }
}

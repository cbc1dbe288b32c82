/**
 * Keeps the requests that the scheduler does not yet admit (../capacity/SPEC.md, "Calls"). They wait here, where that
 * costs least, and clients take turns.
 */
import { AGAIN, type Answer, type Request } from "../../../api/objects/messages.ts";
import { servedKey } from "../../../api/objects/served.ts";
import { LinkedQueue, type Queued } from "../../../client/machine/queue.ts";
import { PendingMap } from "../../../core/algorithms/pending-map.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { TimerHandle } from "../../../core/world.ts";
import type { Backend } from "../base/backend.ts";
import { MAX_QUEUED_BYTES } from "../options.ts";
import { callTask, type Task } from "../owner/tasks.ts";
import type { ServerScheduler } from "../capacity/scheduler.ts";

/** What a waiting request counts besides its arguments. That bounds their number at 131,072. */
const REQUEST_BYTES = 2048;
/** Nothing announces that a shard has caught up. */
const POLL_MS = 2;

interface AdmittingHost extends Backend {
  readonly scheduler: ServerScheduler;
  readonly telemetry: { expired: number };
  readonly objects: ReadonlyMap<string, unknown>;
  /** How many objects have tasks, and have yet to come to this server. */
  readonly arriving: number;
  take(name: string, task: Task): void;
  answer(to: string, number: number, answer: Answer): void;
}

interface Waiting extends Queued<Waiting> {
  request: Request;
  receivedAt: Millis;
  /** The earlier copies whose place it has taken. */
  copies: number;
}

interface Client {
  readonly address: string;
  /** Its calls that have been started and not settled. */
  open: number;
}

/** The waiting requests of one client. */
interface Backlog {
  bytes: number;
  readonly byNumber: PendingMap<number, Waiting>;
  /** One queue for each shard, so that a shard without a leader holds up no other. The next to be served is first. */
  readonly queues: Map<GroupId | null, LinkedQueue<Waiting>>;
}

const bytesOf = ({ args }: Request): number => REQUEST_BYTES + (args?.length ?? 0);

export class CallAdmission {
  readonly #host: AdmittingHost;
  readonly #clients = new Map<string, Client>();
  /** The next to be served is first. */
  readonly #backlogs = new Map<Client, Backlog>();
  #bytes = 0;
  #isDeferred = false;
  #poll: TimerHandle | null = null;

  constructor(host: AdmittingHost) {
    this.#host = host;
  }

  receive(address: string, request: Request): void {
    const now = this.#host.caller.driver.clock.now();
    let client = this.#clients.get(address);
    if (client === undefined) this.#clients.set(address, (client = { address, open: 0 }));
    if (this.#hasFewOpen(client) && !this.#backlogs.has(client) && this.#host.scheduler.hasTime())
      this.#start(client, request, now);
    else this.#enqueue(client, request, now);
  }

  /** The object of each request that waits. */
  *waitingFor(): Generator<string> {
    for (const { queues } of this.#backlogs.values())
      for (const queue of queues.values())
        for (let waiting = queue.first; waiting !== null; waiting = waiting.behind)
          yield waiting.request.object;
  }

  /** Called regularly. */
  forgetIdleClients(): void {
    for (const [address, client] of this.#clients)
      if (client.open === 0 && !this.#backlogs.has(client)) this.#clients.delete(address);
  }

  /** Sends the waiting requests on to the next owners. */
  close(): void {
    this.#poll?.cancel();
    for (const [{ address }, { byNumber }] of this.#backlogs)
      for (const number of byNumber.keys()) this.#host.answer(address, number, AGAIN);
    this.#backlogs.clear();
  }

  #start(client: Client, request: Request, receivedAt: Millis, copies = 0): void {
    const task = callTask(client.address, request, receivedAt, this.#host.definition);
    task.client = client;
    task.copies = copies;
    client.open++;
    this.#host.take(request.object, task);
  }

  #enqueue(client: Client, request: Request, receivedAt: Millis): void {
    const { caller, names } = this.#host;
    let backlog = this.#backlogs.get(client);
    if (backlog === undefined)
      this.#backlogs.set(client, (backlog = { bytes: 0, byNumber: new PendingMap(), queues: new Map() }));
    // Dropped and not refused, since the caller repeats it, and a later copy may still be in time.
    if (this.#bytes > MAX_QUEUED_BYTES && backlog.bytes > MAX_QUEUED_BYTES / this.#backlogs.size) return;
    const known = backlog.byNumber.get(request.number);
    if (known === undefined) {
      const waiting: Waiting = { request, receivedAt, copies: 0, before: null, behind: null };
      const shard = caller.driver.groupOfKey(names.inside(servedKey(request.object)));
      if (!backlog.queues.has(shard)) backlog.queues.set(shard, new LinkedQueue());
      backlog.queues.get(shard)!.add(waiting);
      backlog.byNumber.set(request.number, waiting);
    } else {
      this.#count(backlog, -bytesOf(known.request));
      known.request = Object.assign(request, { args: request.args ?? known.request.args });
      known.receivedAt = receivedAt;
      known.copies++;
    }
    this.#count(backlog, bytesOf(request));
    this.#defer();
  }

  #count(backlog: Backlog, bytes: number): void {
    backlog.bytes += bytes;
    this.#bytes += bytes;
  }

  #defer(): void {
    if (this.#isDeferred) return;
    this.#isDeferred = true;
    this.#poll?.cancel();
    this.#host.caller.driver.defer(() => this.#startWaiting());
  }

  #startWaiting(): void {
    const { scheduler, caller } = this.#host;
    this.#isDeferred = false;
    let starts = scheduler.beginAdmission();
    // A client that is served moves to the end, where this loop meets it again.
    for (const [client, backlog] of this.#backlogs) {
      const next = this.#takeNext(client, backlog);
      if (next === null) continue;
      this.#backlogs.delete(client);
      if (backlog.queues.size > 0) this.#backlogs.set(client, backlog);
      if (this.#isExpired(next)) this.#host.telemetry.expired++;
      else this.#start(client, next.request, next.receivedAt, next.copies);
      if (--starts <= 0 || !scheduler.hasTime()) return this.#defer();
    }
    if (this.#backlogs.size > 0) this.#poll = caller.driver.clock.setTimer(POLL_MS, () => this.#defer());
  }

  /** Takes out a request that may start or has expired. */
  #takeNext(client: Client, backlog: Backlog): Waiting | null {
    for (const [shard, queue] of backlog.queues) {
      const first = queue.first!;
      if (!this.#hasFewOpen(client) && !this.#hasRoom(shard, first) && !this.#isExpired(first)) continue;
      queue.remove(first);
      backlog.queues.delete(shard);
      if (queue.size > 0) backlog.queues.set(shard, queue);
      backlog.byNumber.delete(first.request.number);
      this.#count(backlog, -bytesOf(first.request));
      return first;
    }
    return null;
  }

  #hasFewOpen({ open }: Client): boolean {
    return open < this.#host.scheduler.limits.callsPerClient;
  }

  #hasRoom(shard: GroupId | null, { request }: Waiting): boolean {
    const { scheduler, objects, arriving } = this.#host;
    return scheduler.admitsCall(shard, objects.has(request.object) ? null : arriving);
  }

  #isExpired({ request, receivedAt }: Waiting): boolean {
    return receivedAt + request.timeout <= this.#host.caller.driver.clock.now();
  }
}

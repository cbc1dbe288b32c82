/**
 * The WebSockets that are connected to one live object (../SPEC.md, "Sockets").
 *
 * - Each `onConnect` that returned gets one `onClose`. If the server dies, the next owner runs it within seconds.
 *   For that, the `url` and the `headers` are stored with the object, except for cookies, other headers with
 *   credentials, and the values of parameters such as `token`, `auth` and `password`.
 * - Messages run once and in order, also if a commit fails. Those that follow the object's `close` do not run.
 * - A peer that vanishes is closed within 25 s, by pings. A library without the `ping`, `on` and `terminate` of
 *   `ws` has to send its own.
 * - When the object moves, it closes its sockets with code 1012, and runs what each peer has sent until it
 *   confirms that, within a second. When a server dies, its uncommitted messages are lost.
 * - A message above `maxArgumentBytes` closes its socket with 1009. A full queue, or 16 MiB of unsent messages,
 *   closes it with 1013.
 */
import { bytesOfText } from "../../../api/objects/messages.ts";
import { notify } from "../../../client/user-code.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { closeTask, methodOf, type ObjectHost, type SocketTask, type Task } from "../owner/tasks.ts";
import type { Fields } from "../base/fields.ts";
import type { LoadedState } from "../storage/loaded-state.ts";
import { uniqueId } from "../unique-id.ts";
import { CLOSE, type SocketConnection, type SocketEffect } from "../owner/socket-connection.ts";
import type { SocketIndex } from "./socket-index.ts";
import type { ObjectSocket } from "../base/socket.ts";
import { SOCKET_FIELD, StoredSockets } from "../storage/stored-sockets.ts";

/** How long the queued events of its sockets may delay an object's move. */
const MAX_MOVE_DELAY_MS = 5_000;

interface Unconfirmed {
  readonly mark: string;
  readonly task: Task;
  readonly effects: readonly SocketEffect[];
}

interface Move {
  readonly deadline: Millis;
  /** The sockets that were accepted before it began. */
  readonly connections: ReadonlySet<SocketConnection>;
  /** The events that were queued by then, whose answers precede the close frames. Null once those are sent. */
  backlog: ReadonlySet<Task> | null;
}

class InUse {
  /** With the functions that unpin the object. */
  readonly connections = new Map<SocketConnection, () => void>();
  /** Closed by tasks that have ended, and may yet fail to commit. */
  readonly closing = new Set<SocketConnection>();
  /** The tasks that have ended since the last load, in order. */
  unconfirmed: Unconfirmed[] = [];
  /** Those of earlier loads. The first commit of a new object can still arrive after a reload. */
  doubtful: Unconfirmed[][] = [];
  move: Move | null = null;
}

type SocketHost = ObjectHost & { readonly socketIndex: SocketIndex };

export class ObjectSockets {
  readonly #host: SocketHost;
  readonly #name: string;
  /** Null until the first socket, since most objects have none. */
  #inUse: InUse | null = null;

  constructor(host: SocketHost, name: string) {
    this.#host = host;
    this.#name = name;
  }

  get isIdle(): boolean {
    return this.#inUse === null;
  }

  get open(): readonly ObjectSocket[] {
    return this.#connections.filter(({ isOpen }) => isOpen).map(({ socket }) => socket);
  }

  get #connections(): readonly SocketConnection[] {
    return [...(this.#inUse?.connections.keys() ?? [])];
  }

  /** Whether the task has to wait for its socket's index entry. If so, `object` is resumed afterwards. */
  delays(task: Task, object: { resume(): void }): boolean {
    if (task.kind !== "socket" || !task.connection?.indexing) return false;
    void task.connection.indexing.then(() => object.resume());
    return true;
  }

  isObsolete(task: Task): boolean {
    if (task.kind !== "socket") return false;
    const { connection, hook, isDone } = task;
    return (
      isDone ||
      (connection !== null && (connection.isDropped || (connection.isDismissed && hook === "onMessage")))
    );
  }

  onStart(task: Task): void {
    if (task.kind === "socket" && task.hook === "onConnect")
      (this.#inUse ??= new InUse()).connections.set(task.connection!, this.#host.pin(this.#name));
  }

  /** Null if the hook is not to run. The task commits all the same, and is judged anew if that fails. */
  argumentsOf(
    { socket, connection, hook, message }: SocketTask,
    loaded: LoadedState,
  ): readonly unknown[] | null {
    if (connection !== null && this.#inUse?.connections.has(connection))
      return hook === "onMessage" && this.#inUse.closing.has(connection)
        ? null
        : [connection.socket, message];
    const closed = hook === "onClose" ? loaded.sockets?.closed(socket) : null;
    return closed ? [closed] : null;
  }

  onThrew(task: Task): void {
    if (task.kind !== "socket" || task.hook !== "onConnect") return;
    task.connection!.drop(CLOSE.refused, "refused");
    this.#forget(task.connection!);
  }

  /** Notes in `fields` what the next owner, or this one after a failed commit, has to know. */
  onEnded(task: Task, loaded: LoadedState, fields: Fields, effects: readonly SocketEffect[]): void {
    if (task.kind !== "socket" && effects.length === 0) return;
    const { unconfirmed, closing } = (this.#inUse ??= new InUse());
    const mark = uniqueId(this.#host.caller.driver);
    fields.set(SOCKET_FIELD, bytesOfText(mark));
    unconfirmed.push({ mark, task, effects });
    for (const { closes } of effects) if (closes !== undefined) closing.add(closes);
    if (task.kind !== "socket") return;
    if (task.hook === "onClose") loaded.sockets?.remove(task.socket, fields);
    else if (task.hook === "onConnect" && !task.connection!.isDropped && this.#host.definition.has("onClose"))
      (loaded.sockets ??= new StoredSockets()).add(task.connection!.socket, fields);
  }

  onCommitted(task: Task): void {
    const inUse = this.#inUse;
    if (inUse === null) return;
    inUse.doubtful.length = 0;
    if (inUse.unconfirmed[0]?.task === task) this.#confirm(inUse.unconfirmed.shift()!);
  }

  /** Finishes what a failed commit did store. Returns the `onClose` of each socket of a former owner. */
  onLoaded({ sockets: stored }: LoadedState): readonly Task[] {
    const inUse = this.#inUse;
    if (inUse !== null) {
      if (inUse.unconfirmed.length > 0) inUse.doubtful.push(inUse.unconfirmed.splice(0));
      for (const ended of inUse.doubtful) {
        const committed = ended.findIndex(({ mark }) => mark === stored?.mark) + 1;
        for (const each of ended.splice(0, committed)) this.#confirm(each);
      }
      inUse.closing.clear();
      for (const connection of this.#connections) if (!connection.isConnected) this.#forget(connection);
    }
    if (stored === null) return [];
    const own = new Set(this.#connections.map(({ socket }) => socket.id));
    return stored.ids().flatMap((id) => (own.has(id) ? [] : [closeTask(id, null, this.#host.time())]));
  }

  /** The object is being handed over, and may still commit. */
  onMoving(queue: readonly Task[], object: { resume(): void }): void {
    const queued = queue.flatMap((task) => connectionOf(task) ?? []);
    const connections = new Set([...this.#connections, ...queued]);
    if (connections.size === 0) return;
    const deadline = this.#host.caller.driver.clock.now() + MAX_MOVE_DELAY_MS;
    (this.#inUse ??= new InUse()).move = { deadline, connections, backlog: new Set(queue) };
    for (const { indexing } of connections) void indexing?.then(() => object.resume());
  }

  /** Whether an event is yet to come, which resumes the object. */
  get delaysMove(): boolean {
    for (const { isClosing, indexing } of this.#move?.connections ?? [])
      if (isClosing || indexing) return true;
    return false;
  }

  /** Null after its deadline. */
  get #move(): Move | null {
    const move = this.#inUse?.move;
    return move && this.#host.caller.driver.clock.now() <= move.deadline ? move : null;
  }

  /** The next task that is to run before the move. Begins to close the sockets after the backlog. */
  nextBeforeMove(queue: readonly Task[], isAllCommitted: boolean): Task | undefined {
    const move = this.#move;
    if (move === null) return undefined;
    const next = queue.find((task) => {
      const connection = connectionOf(task);
      return connection !== null && move.connections.has(connection);
    });
    if (move.backlog !== null && (next === undefined || !move.backlog.has(next))) {
      if (!isAllCommitted) return undefined;
      move.backlog = null;
      for (const connection of move.connections) connection.closeForMove();
    }
    return next === undefined || connectionOf(next)!.indexing ? undefined : next;
  }

  dropAll(reason: "moved" | "failed"): void {
    for (const connection of this.#connections) {
      connection.drop(CLOSE[reason], reason);
      this.#forget(connection);
    }
    this.#inUse = null;
  }

  #confirm({ task, effects }: Unconfirmed): void {
    for (const effect of effects) {
      notify(effect, (error) => this.#host.report(error, this.#name, methodOf(task)));
      if (effect.closes !== undefined) this.#inUse?.closing.delete(effect.closes);
    }
    if (task.kind !== "socket") return;
    const { socket, connection, hook } = task;
    task.isDone = true;
    if (hook === "onConnect" && !connection!.isDropped) connection!.isConnected = true;
    else if (hook !== "onMessage") {
      this.#host.socketIndex.remove(this.#name, socket);
      if (connection !== null) this.#forget(connection);
    }
  }

  #forget(connection: SocketConnection): void {
    this.#inUse?.connections.get(connection)?.();
    this.#inUse?.connections.delete(connection);
  }
}

const connectionOf = (task: Task): SocketConnection | null =>
  task.kind === "socket" ? task.connection : null;

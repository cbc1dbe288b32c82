/**
 * Calls a served object from within a node, for clients that cannot use the relay themselves. Like the typed
 * client, it repeats a request until it is answered, and its errors are definite only if no copy can have run.
 */
import {
  type Answer,
  readAnswer,
  refusalOf,
  type Request,
  textOf,
  writeRequest,
} from "../../../api/objects/messages.ts";
import { Packets } from "../../../api/objects/packets.ts";
import { CALLER_SUFFIX } from "../../../api/objects/served.ts";
import * as directoryCalls from "../../../api/types/directory/calls.ts";
import { addressOf, type RelayNotice, TO_SERVER } from "../../../api/wire/relay-messages.ts";
import { type Backoff, delayAfter } from "../../../core/algorithms/backoff.ts";
import { invariant } from "../../../core/assert.ts";
import { ByteWriter, CodecError } from "../../../core/bytes.ts";
import { type ErrorCode, isWorthRetrying, KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { TimerHandle } from "../../../core/world.ts";
import type { Endpoint, CallRelay } from "./call-relay.ts";
import { ask } from "./context.ts";

const REPEATS: Backoff = { base: 500, cap: 8_000 };
const BACKOFF: Backoff = { base: 2, cap: 200 };
const MAX_IDLE_ORIGINS = 1024;

export interface NodeRequest extends Pick<
  Request,
  "kind" | "object" | "method" | "timeout" | "caller" | "allow" | "idempotencyKey" | "traceparent"
> {
  readonly args: Uint8Array;
  /** Gets the request in place of the object's owner, so that the object is not given one. */
  readonly server?: string;
}

interface Open {
  readonly request: NodeRequest;
  readonly deadline: Millis;
  readonly expiry: TimerHandle;
  readonly done: (outcome: Answer | KvorumError) => void;
  stamp: number;
  /** The server that got the last copy; null during a look-up or a pause. */
  server: string | null;
  /** Copies that may have run. */
  unanswered: number;
  failures: number;
  lastError: KvorumError | null;
  timer: TimerHandle | null;
}

interface Origin {
  readonly name: string;
  sequence: number;
}

/** Origins are used again, since an object keeps the last reply of each for minutes. */
const IDLE_ORIGINS = new WeakMap<CallRelay, Origin[]>();

function takeOrigin(relay: CallRelay): Origin {
  if (!IDLE_ORIGINS.has(relay)) IDLE_ORIGINS.set(relay, []);
  const half = (): string => Math.floor(relay.context.random.next() * 2 ** 52).toString(36);
  // `isNodeCaller` goes by the dash.
  return IDLE_ORIGINS.get(relay)!.pop() ?? { name: `${half()}-${half()}${CALLER_SUFFIX}`, sequence: 0 };
}

export class NodeCaller implements Endpoint {
  readonly isServer = false;
  readonly #relay: CallRelay;
  readonly #keyspace: string;
  readonly #origin: Origin;
  readonly #address: string;
  readonly #packets: Packets;
  #open: Open | null = null;
  #closedBy: KvorumError | null = null;
  #wasReturned = false;

  /** The role must have been checked. `user`: one who has only the role `call`; null for one who may write. */
  constructor(relay: CallRelay, keyspace: string, user: string | null) {
    this.#relay = relay;
    this.#keyspace = keyspace;
    this.#origin = takeOrigin(relay);
    this.#address = addressOf(this.#origin.name, user);
    this.#packets = new Packets(relay.context.clock, (to, body) =>
      relay.send(TO_SERVER, { keyspace, from: this.#address, to, body }),
    );
    relay.attach(keyspace, this.#address, this);
  }

  /** One at a time. Calls back once, possibly before it returns, with the reply or with why there is none. */
  send(request: NodeRequest, done: Open["done"]): void {
    invariant(this.#open === null, "a node's caller was given a second request");
    if (this.#closedBy !== null) return done(this.#closedBy);
    const { clock, node } = this.#relay.context;
    this.#origin.sequence++;
    const open: Open = {
      request,
      deadline: clock.now() + request.timeout,
      expiry: clock.setTimer(request.timeout, () => this.#expire(open)),
      done,
      stamp: node.wall(),
      server: null,
      unanswered: 0,
      failures: 0,
      lastError: null,
      timer: null,
    };
    this.#open = open;
    this.#lookUp(open, "owners");
  }

  /** Fails the open request, if any. Its late answer is ignored, so another can follow. */
  abort(reason: KvorumError): void {
    if (this.#open !== null) this.#fail(this.#open, reason);
  }

  /** Must be called in the end. Fails a request that is still open. */
  close(): void {
    this.end("aborted", "The caller has left.");
  }

  end(code: ErrorCode, detail: string): void {
    if (this.#closedBy !== null) return;
    this.#closedBy = new KvorumError(code, detail);
    this.#relay.detach(this.#keyspace, this.#address);
    const idle = IDLE_ORIGINS.get(this.#relay)!;
    if (this.#open !== null) this.#fail(this.#open, this.#closedBy);
    else if (idle.length < MAX_IDLE_ORIGINS) idle.push(this.#origin);
  }

  tell(notice: RelayNotice): void {
    const open = this.#open;
    if (open === null) return;
    if (notice.type === "returned") this.#wasReturned = true;
    else if (notice.type === "moved" && notice.server === open.server) this.#pause(open);
    else if (notice.type === "packet") {
      try {
        const reader = this.#packets.receive(notice.address, notice.body);
        if (reader === null) return;
        while (reader.remaining > 0 && this.#open === open) {
          const [number, answer] = [reader.varint(), readAnswer(reader)];
          if (number === this.#origin.sequence) this.#onAnswer(open, answer);
        }
      } catch (error) {
        if (!(error instanceof CodecError)) throw error;
        this.#fail(
          open,
          new KvorumError("invalid-value", `The server's answer is malformed: ${error.message}.`),
        );
      }
    }
  }

  /** Only an object without an owner costs a write. */
  #lookUp(open: Open, how: "owners" | "lookup"): void {
    if (open.request.server !== undefined) return this.#sendCopy(open, open.request.server);
    const { context } = this.#relay;
    const call = how === "owners" ? directoryCalls.owners : directoryCalls.lookup;
    open.server = null;
    ask(context, this.#keyspace, call([open.request.object]), (found) => {
      if (this.#open !== open) return;
      if (found instanceof KvorumError) {
        open.lastError = found;
        return isWorthRetrying(found.code) ? this.#pause(open) : this.#fail(open, found);
      }
      const server = found.keys[0]!.owners[0]?.name;
      if (server === undefined) {
        if (how === "owners") return this.#lookUp(open, "lookup");
        const hint = `Start a program that calls serve() for the keyspace "${this.#keyspace}".`;
        open.lastError = new KvorumError("no-server", `No server of "${this.#keyspace}" is up.`, hint);
        return this.#pause(open);
      }
      this.#sendCopy(open, server);
    });
  }

  #sendCopy(open: Open, server: string): void {
    const { clock } = this.#relay.context;
    const { sequence } = this.#origin;
    const writer = new ByteWriter();
    writeRequest(writer, {
      ...open.request,
      number: sequence,
      origin: "",
      sequence,
      acknowledged: sequence,
      after: 0,
      stamp: open.stamp,
      timeout: Math.max(1, open.deadline - clock.now()),
      waiters: [],
    });
    open.lastError = null;
    this.#wasReturned = false;
    this.#packets.forget(server);
    // The relay returns a packet before `send` does.
    this.#packets.send(server, writer.finish());
    if (this.#wasReturned) return this.#pause(open);
    open.server = server;
    open.timer = clock.setTimer(delayAfter(++open.unanswered, REPEATS), () => this.#lookUp(open, "owners"));
  }

  #onAnswer(open: Open, answer: Answer): void {
    const { kind, body } = answer;
    if (kind !== "refused" && kind !== "again" && kind !== "lost" && kind !== "too-old")
      return this.#settle(open, answer);
    if (kind !== "lost") open.unanswered--;
    if (kind === "refused") return this.#fail(open, refusalOf(answer));
    if (kind === "too-old") {
      if (open.unanswered > 0)
        return this.#fail(open, new KvorumError("unknown", "The object has forgotten its reply."));
      const horizon = Number(textOf(body));
      open.stamp = Math.max(
        this.#relay.context.node.wall(),
        Number.isSafeInteger(horizon + 1) ? horizon + 1 : 0,
      );
    }
    if (open.server !== null) this.#pause(open);
  }

  #pause(open: Open): void {
    open.server = null;
    open.timer?.cancel();
    open.timer = this.#relay.context.clock.setTimer(delayAfter(++open.failures, BACKOFF), () =>
      this.#lookUp(open, "owners"),
    );
  }

  #expire(open: Open): void {
    const { request, unanswered, lastError } = open;
    const late =
      `The call was not answered within ${Math.round(request.timeout)} ms. ${lastError?.message ?? ""}`.trimEnd();
    if (unanswered > 0) this.#settle(open, new KvorumError("timeout", late));
    else
      this.#settle(open, lastError?.code === "no-server" ? lastError : new KvorumError("unreachable", late));
  }

  #fail(open: Open, error: KvorumError): void {
    this.#settle(
      open,
      open.unanswered === 0 ? error : new KvorumError("unknown", `The call may have run. ${error.message}`),
    );
  }

  #settle(open: Open, outcome: Answer | KvorumError): void {
    this.#open = null;
    open.expiry.cancel();
    open.timer?.cancel();
    open.done(outcome);
  }
}

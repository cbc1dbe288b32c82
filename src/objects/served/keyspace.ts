/**
 * The public API of a keyspace of served objects: docs/guides/served-classes.md.
 *
 * The key of an object that was erased, or that no call has changed, expires 20 minutes after its last call.
 * `delete` runs at the owner, in turn with the object's calls. Without an idempotency key, it also removes an
 * object whose migration throws.
 */
import { type Answer, bytesOfText, NO_BYTES } from "../../api/objects/messages.ts";
import { keyOfUser } from "../../api/objects/served.ts";
import type { Caller } from "../../client/calls/caller.ts";
import { checkOptions } from "../../client/calls/check-options.ts";
import { nameText } from "../../client/calls/name-text.ts";
import { BOUNDS, type Bounds } from "../../client/calls/options.ts";
import type { Names } from "../../client/schema/names.ts";
import { findRerunsWith } from "../../client/calls/rerun.ts";
import { contexts } from "../../client/process/contexts.ts";
import { KvorumError } from "../../core/errors.ts";
import {
  ACCESS,
  type CallOutcome,
  type ObjectAccess,
  type ServedVersion,
  VERSION,
} from "../classes/access.ts";
import type { Definition } from "../classes/definition.ts";
import { decodeValue, encodeArguments } from "../classes/encoding.ts";
import { currentMaker } from "../classes/maker.ts";
import { RECEIVER, type Receiver } from "../classes/receiver.ts";
import { signatureOfCall } from "../classes/releases/signature.ts";
import { wellFormed } from "../classes/telemetry/traceparent.ts";
import type { AnyDependencies, Calls } from "../classes/types.ts";
import { upgradeAll, type UpgradeReport } from "../classes/upgrade.ts";
import { containRejections } from "../state/calls/floating.ts";
import { errorOf } from "../state/errors.ts";
import { ServedAccess } from "./access.ts";
import { Inventory } from "./caller/inventory.ts";
import type { Outgoing } from "./caller/outgoing.ts";
import { neverLeft, RequestSender } from "./caller/requests.ts";
import { upgradeObject } from "./caller/upgrade.ts";
import { checkLists } from "./lists/declarations.ts";
import { servedReceiver } from "./messaging/wire.ts";
import { outcomeOf } from "./network/answers.ts";
import {
  checkedDuration,
  checkedKey,
  checkedName,
  DEFAULT_CALL_TIMEOUT_MS,
  type HOOKS,
  type ObjectServerOptions,
  termsOf,
} from "./options.ts";
import { ServerHost } from "./host/host.ts";
import { currentScope } from "../state/calls/scope.ts";
import { callerAborted, currentRun, isInAbortedRun } from "./owner/run.ts";
import { relist } from "./relisting/checker.ts";
import { ObjectServer } from "./server.ts";
import { iterable, readStream } from "./streams/reader.ts";
import { streamOf } from "./streams/wire.ts";

/** A reference to an object, wherever it lives. It holds nothing that needs closing. */
export interface ServedObject<T> {
  readonly name: string;
  /**
   * The object's methods. Each resolves once its call is committed, and rejects with a `MethodError` if the
   * method threw. After a `KvorumError` that is not `definite`, the call may have run or may still run.
   */
  readonly call: Omit<Calls<T>, (typeof HOOKS)[number]>;
}

export interface ServedCallOptions extends Bounds {
  /**
   * For a day, this user's call of the object with the same key, method and arguments gets the first one's result
   * or `PublicError` without running. After another error it runs again. Any other call with the key fails with
   * `idempotency-mismatch`. Read-only methods ignore it.
   */
  readonly idempotencyKey?: string | undefined;
}

const CALL_OPTIONS = { ...BOUNDS, idempotencyKey: "key requestId" } as const;

interface Target extends ServedCallOptions {
  readonly name: string;
}

/** Properties that languages and libraries look for on any object. */
const isProbe = (name: string): boolean => name === "then" || name === "toJSON" || name in Object.prototype;

export class ServedKeyspace<
  T,
  Dependencies extends unknown[] = AnyDependencies,
  Checked extends string = string,
> {
  /** Only a type: the methods that have schemas. As a parameter of a method, they keep no two builds apart. */
  declare readonly "~checked"?: { has(method: Checked): void };
  readonly #caller: Caller;
  readonly #names: Names;
  /** Null for a program that only calls. */
  readonly #definition: Definition | null;
  readonly #inventory: Inventory;
  #requests: RequestSender | null = null;
  #isServedHere = false;
  #onServed!: () => void;
  readonly #whenServed = new Promise<void>((resolve) => (this.#onServed = resolve));
  readonly #methods: ProxyHandler<Target> = {
    get: (target, method, calls) => {
      if (typeof method === "symbol" || isProbe(method)) return undefined;
      const call = (args: unknown[], isDirect: boolean): Promise<unknown> =>
        this.#call(target, method, args, isDirect);
      // A callback, as in `ids.forEach(call.remove)`, gets arguments that nobody means.
      return function (this: unknown, ...args: unknown[]) {
        return call(args, this === calls);
      };
    },
  };

  constructor(caller: Caller, names: Names, definition: Definition | null) {
    this.#caller = caller;
    this.#names = names;
    this.#definition = definition;
    this.#inventory = new Inventory(caller, names);
  }

  /**
   * Refers to an object, which its first call creates, unless the class has `createdBy`. The options apply
   * to each call through this reference. The default timeout is 30 000 ms, or that of the client if longer.
   */
  get(name: string, options: ServedCallOptions = {}): ServedObject<T> {
    checkOptions(options, CALL_OPTIONS);
    const target = this.#target(name, options);
    return {
      name: target.name,
      call: new Proxy(target, this.#methods) as unknown as ServedObject<T>["call"],
    };
  }

  /** Returns whether a call has changed the object or set a timer since it was last deleted. Needs no server. */
  async exists(name: string): Promise<boolean> {
    return this.#inventory.exists(checkedName(name));
  }

  /** Iterates over the names of the objects that begin with `prefix`, in no particular order. Needs no server. */
  async *list(options: { readonly prefix?: string } = {}): AsyncGenerator<string, void, undefined> {
    checkOptions(options, { prefix: "match pattern startsWith" });
    yield* this.#inventory.existing(nameText(options.prefix ?? "", "A prefix"));
  }

  /**
   * Has the owner delete the object's state and timers, in turn with its calls, and returns whether it existed.
   * Messages that it has sent still arrive.
   */
  async delete(name: string, options: ServedCallOptions = {}): Promise<boolean> {
    checkOptions(options, CALL_OPTIONS);
    return (await this.#send(this.#target(name, options), "", [], "delete")) === true;
  }

  /**
   * Has the servers bring every object to this program's version, and waits for all rows and indexes. If none has
   * `failed` and no older server is left, only backups still need the migrations. Rejects with `no-server` if it
   * needs one and none is up.
   */
  async upgrade(): Promise<UpgradeReport> {
    const definition = this.#classFor("Upgrading");
    return upgradeAll(this.#inventory.stored(""), (name) =>
      upgradeObject({
        name,
        definition,
        inventory: this.#inventory,
        request: () => this.#send(this.#target(name, {}), "", [], "upgrade") as Promise<string[]>,
        sleep: (duration) => this.#caller.driver.sleep(duration),
      }),
    );
  }

  /**
   * Has a server compare the lists of these objects with them, and mend what differs. Servers do so by themselves after
   * deploys, restores and imports. Resolves when the lists are complete. Rejects with `no-server`, or with `aborted` if
   * a row cannot be sent.
   */
  relist(): Promise<void> {
    return relist(this.#caller, this.#names);
  }

  /** Makes this process one of the servers on which the objects live. Needs Node.js or Bun, but no port. */
  async serve(options: ObjectServerOptions<Dependencies> = {}): Promise<ObjectServer> {
    const declared = this.#classFor("Serving");
    // A server that cannot run methods must not become the owner of objects.
    containRejections();
    const terms = termsOf(options, this.#names.keyspace);
    const definition: Definition = declared.servedWith(terms.dependencies ?? [], (error) => {
      const run = currentRun();
      if (run?.definition === definition) host.report(error, run.name, currentScope()!.method);
      else host.report(error);
    });
    checkLists(definition, this.#names.keyspace, (keyspace) => {
      for (const handle of this.#caller.handles.values())
        if (#names in handle && handle.#names.keyspace === keyspace) return handle.#definition;
      return undefined;
    });
    contexts.earlierWrites = () => currentRun()?.earlierWrites();
    findRerunsWith(() => currentMaker()?.rerun);
    const host: ServerHost = new ServerHost(this.#caller.forServer(), this.#names, definition, terms);
    await host.start();
    this.#isServedHere = true;
    this.#onServed();
    return new ObjectServer(host);
  }

  get [RECEIVER](): Receiver {
    return servedReceiver(
      this.#names.keyspace,
      this.#definition,
      (outgoing, settle) => void this.#sender.send(outgoing, settle),
    );
  }

  [ACCESS](): ObjectAccess {
    return new ServedAccess(this.#caller, this.#names, this.#definition, this.#sender);
  }

  /** Undefined without the class. */
  [VERSION](): ServedVersion | undefined {
    if (this.#definition === null) return undefined;
    const { version } = this.#definition;
    const isServedHere = (): boolean => this.#isServedHere;
    return { caller: this.#caller, names: this.#names, version, isServedHere, whenServed: this.#whenServed };
  }

  get #sender(): RequestSender {
    return (this.#requests ??= new RequestSender(this.#caller, this.#names));
  }

  #classFor(purpose: string): Definition {
    if (this.#definition !== null) return this.#definition;
    throw new KvorumError(
      "bad-request",
      `${purpose} needs the class: declare the keyspace with served(Class).`,
    );
  }

  #target(name: string, options: ServedCallOptions): Target {
    const { timeout = Math.max(DEFAULT_CALL_TIMEOUT_MS, this.#caller.defaultTimeout), signal } = options;
    const idempotencyKey = checkedKey(options.idempotencyKey);
    return {
      name: checkedName(name),
      timeout: checkedDuration("timeout", timeout),
      signal,
      idempotencyKey,
    } as Target;
  }

  #call(target: Target, method: string, given: unknown[], isDirect: boolean): Promise<unknown> {
    const written = isDirect && this.#definition === null ? given.length : 0;
    const signature = signatureOfCall(this.#definition?.signatures.get(method), written);
    const reply = this.#send(target, method, given, undefined, signature);
    const isStream = this.#definition?.isStream(method);
    // Whoever reads the stream gets the error, however late.
    if (isStream === true) reply.catch(() => undefined);
    return isStream === false ? reply : iterable(reply);
  }

  #send(
    { name: object, timeout = 0, signal, idempotencyKey }: Target,
    method: string,
    given: unknown[],
    kind?: "delete" | "upgrade",
    signature?: string,
  ): Promise<unknown> {
    return new Promise((resolve, reject) => {
      // It would count as a call of the client, and be done again when the method runs at the next owner.
      if (isInAbortedRun()) throw callerAborted();
      const args =
        kind === undefined
          ? bytesOfText(this.#definition?.encodeCall(method, given) ?? encodeArguments(given))
          : NO_BYTES;
      const traceparent = wellFormed(this.#caller.traceparent());
      const maker = currentRun();
      const rerun =
        kind === "upgrade" || this.#definition?.isReadOnly(method) === true ? undefined : maker?.rerun;
      const key =
        rerun?.keyOfCall(this.#names.keyspace, object, kind ?? method, idempotencyKey) ?? idempotencyKey;
      const send = (madeBy: Outgoing["madeBy"]): void => {
        const isRead = this.#definition?.isReadOnly(method) && !this.#definition.isStream(method);
        const outgoing = {
          kind,
          object,
          method,
          args,
          isRead,
          timeout,
          signal,
          idempotencyKey: key && keyOfUser(this.#caller.driver.transport.user, key),
          traceparent,
          signature,
          madeBy,
        };
        this.#sender.send(outgoing, (answer) => {
          try {
            resolve(this.#resultOf(outgoing, answer));
          } catch (error) {
            rerun?.onFailed(neverLeft(answer) ? undefined : error, idempotencyKey === undefined);
            reject(error);
          }
        });
      };
      currentScope()?.onUntracked?.("another object");
      if (maker === undefined) return send(null);
      maker
        .identify(this.#names.keyspace, object)
        .then(({ sequence }) => send({ maker, sequence }))
        .catch(reject);
    });
  }

  #resultOf(call: Outgoing, answer: Answer | KvorumError): unknown {
    if (answer instanceof KvorumError) throw answer;
    const outcome = outcomeOf(answer);
    const stream = streamOf(outcome);
    return stream === undefined
      ? this.#valueOf(outcome)
      : readStream(this.#sender, call, stream, (each) => this.#valueOf(each));
  }

  #valueOf(outcome: CallOutcome): unknown {
    if (outcome.ok) return decodeValue(outcome.result, this.#definition?.classes);
    throw errorOf(outcome.error);
  }
}

/** Served objects as a gateway uses them. */
import { bytesOfText } from "../../api/objects/messages.ts";
import type { Caller } from "../../client/calls/caller.ts";
import type { Names } from "../../client/schema/names.ts";
import { KvorumError } from "../../core/errors.ts";
import type {
  AccessCall,
  CallOutcome,
  ObjectAccess,
  ObjectFollower,
  OnCallerRead,
  ViewWatch,
  WatchRequest,
} from "../classes/access.ts";
import type { Definition } from "../classes/definition.ts";
import { type Followed, ServedFollower } from "./following/follower.ts";
import { outcomeOf } from "./network/answers.ts";
import { checkedName } from "./options.ts";
import { pullItems } from "./streams/reader.ts";
import { streamOf } from "./streams/wire.ts";
import { ViewFeed } from "./views/feed.ts";
import { Inventory } from "./caller/inventory.ts";
import type { RequestSender } from "./caller/requests.ts";

export class ServedAccess implements ObjectAccess {
  readonly caller: Caller;
  readonly names: Names;
  readonly definition: Definition | null;
  readonly #requests: RequestSender;
  readonly #feeds = new Map<string, ViewFeed>();

  constructor(caller: Caller, names: Names, definition: Definition | null, requests: RequestSender) {
    this.caller = caller;
    this.names = names;
    this.definition = definition;
    this.#requests = requests;
    // A gateway often runs beside the owner, and each call of a page would take three trips through a node.
    requests.deliverLocally();
  }

  async exists(name: string): Promise<boolean> {
    return new Inventory(this.caller, this.names).exists(checkedName(name));
  }

  follow(name: string, onChange: () => void): ObjectFollower {
    return new ServedFollower(this.#followed(name), onChange);
  }

  watch(request: WatchRequest, onChange: (hasNewResult: boolean) => void): ViewWatch {
    const { name, method, allow, maxBytes } = request;
    const key = JSON.stringify([name, method, allow, maxBytes]);
    if (!this.#feeds.has(key))
      this.#feeds.set(
        key,
        new ViewFeed(this.#followed(name), { method, allow, maxBytes }, () => this.#feeds.delete(key)),
      );
    return this.#feeds.get(key)!.watch(request, onChange);
  }

  #followed(name: string): Followed {
    const { definition, caller } = this;
    if (definition === null)
      throw new KvorumError(
        "bad-request",
        "A view needs the class: declare the keyspace with served(Class).",
      );
    const storedPosition = async (): Promise<number> =>
      (await new Inventory(caller, this.names).find(name))?.calls ?? 0;
    return {
      driver: caller.driver,
      requests: this.#requests,
      definition,
      name: checkedName(name),
      storedPosition,
    };
  }

  call(call: AccessCall): Promise<CallOutcome> {
    const { name, method, args, caller, allow, id: identity, timeout, signal } = call;
    return new Promise((resolve, reject) =>
      this.#requests.send(
        {
          object: checkedName(name),
          method,
          args: bytesOfText(args),
          caller,
          allow,
          identity,
          isRepeated: call.isRepeated,
          idempotencyKey: call.idempotencyKey,
          signature: call.signature ?? this.definition?.signatures.get(method)?.text,
          timeout,
          signal,
          madeBy: null,
        },
        (answer) => (answer instanceof KvorumError ? reject(answer) : resolve(outcomeOf(answer))),
      ),
    );
  }

  async *stream(call: AccessCall, onRead?: OnCallerRead): AsyncGenerator<string, CallOutcome, undefined> {
    const { name: object, method, timeout, signal, resume } = call;
    const outcome = await this.call(call);
    const id = streamOf(outcome);
    return id === undefined
      ? outcome
      : yield* pullItems(this.#requests, { object, method, timeout, signal, resume }, id, onRead);
  }
}

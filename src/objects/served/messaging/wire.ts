/** Messages on their way to served objects: requests of the kind `message`, with JSON both ways. */
import { type Answer, bytesOfText, textOf } from "../../../api/objects/messages.ts";
import type { AbortSignalLike } from "../../../client/calls/abort-signal.ts";
import { type ErrorCode, KvorumError } from "../../../core/errors.ts";
import type { Definition } from "../../classes/definition.ts";
import { encodeArguments } from "../../classes/encoding.ts";
import type { ChannelIdentity, Delivery, Receipt, Receiver } from "../../classes/receiver.ts";
import { signatureOfCall } from "../../classes/releases/signature.ts";
import { errorOf, type ErrorRecord } from "../../state/errors.ts";
import type { Outgoing, Settle } from "../caller/outgoing.ts";
import { checkedName, DEFAULT_CALL_TIMEOUT_MS } from "../options.ts";

/** `later`: the message has not run, and is to be repeated. */
export type Verdict =
  | Receipt
  | { readonly kind: "later"; readonly code: ErrorCode; readonly problem: string };

/** A channel's identity alone releases it. */
type Body = Delivery | ChannelIdentity;

export const answerOf = (verdict: Verdict): Answer => ({
  kind: "returned",
  body: bytesOfText(JSON.stringify(verdict)),
});

/** Throws if it is malformed. */
export function bodyOf(bytes: Uint8Array): Body {
  const body = JSON.parse(textOf(bytes)) as Partial<Delivery>;
  const { origin, stamp, sequence = 0, acknowledged = 0 } = body;
  if (typeof origin === "string" && origin !== "" && [stamp, sequence, acknowledged].every(Number.isFinite))
    return body as Body;
  throw new KvorumError("bad-request", "The message is malformed.");
}

export const streamAsMessage = (method: string): KvorumError =>
  new KvorumError("bad-request", `${method}() streams, and a message has nobody to read that.`);

export function servedReceiver(
  keyspace: string,
  definition: Definition | null,
  send: (outgoing: Outgoing, settle: Settle) => void,
): Receiver {
  async function ask(
    object: string,
    method: string,
    body: Body,
    extras?: Pick<Outgoing, "signature" | "sender">,
    signal?: AbortSignalLike,
  ): Promise<Receipt> {
    const [args, timeout] = [bytesOfText(JSON.stringify(body)), DEFAULT_CALL_TIMEOUT_MS];
    const answer = await new Promise<Answer | KvorumError>((settle) =>
      send({ kind: "message", object, method, args, timeout, signal, madeBy: null, ...extras }, settle),
    );
    if (answer instanceof KvorumError) throw answer;
    if (answer.kind !== "returned") throw errorOf(JSON.parse(textOf(answer.body)) as ErrorRecord);
    const verdict = JSON.parse(textOf(answer.body)) as Verdict;
    if (verdict.kind === "later") throw new KvorumError(verdict.code, verdict.problem);
    return verdict;
  }
  return {
    keyspace,
    encode(object, method, args) {
      checkedName(object);
      if (definition?.isStream(method) === true) throw streamAsMessage(method);
      const known = definition?.storedSignature(method, args);
      return {
        args: definition?.encodeCall(method, args) ?? encodeArguments(args),
        signature: known ?? (args.length === 0 ? undefined : signatureOfCall(undefined, args.length)),
      };
    },
    signatureOf: (method) => definition?.signatures.get(method)?.text,
    deliver: (object, { signature, sender, ...delivery }, signal) =>
      ask(object, delivery.method, delivery, { signature, sender }, signal),
    release: async (object, channel) => void (await ask(object, "", channel)),
  };
}

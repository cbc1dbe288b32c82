/** Converts the client's requests, which name their commands, to the form that nodes execute. */
import type { NumberedCall } from "../data/shard/batch.ts";
import type { CommandName } from "../api/command-ids.ts";
import type { ClientRequest as NodeRequest } from "../node/requests/client-request.ts";
import type { ClientRequest } from "../api/transport.ts";

/** `specOf`: the command of that name, or for requests that are only written, its number. */
export function toForwarded<Spec extends NumberedCall["spec"]>(
  request: ClientRequest,
  specOf: (name: CommandName) => Spec,
): NodeRequest<{ readonly spec: Spec; readonly args: readonly Uint8Array[] }> {
  const { group, write, consistency, atLeast, maxStaleness, quorum, ack, timeout, envelope } = request;
  const { operation: named, traceparent } = request;
  const operation =
    named.kind === "command"
      ? { kind: named.kind, spec: specOf(named.name), args: named.args }
      : { ...named, calls: named.calls.map(({ name, args }) => ({ spec: specOf(name), args })) };
  if (envelope !== null) Object.assign(operation, { envelope });
  return { group, write, consistency, atLeast, maxStaleness, quorum, ack, timeout, traceparent, operation };
}

/** The leases that a client holds or awaits. The simulator asks for them, since a jump of the clocks would end them. */
import type { ClientTransport } from "../api/transport.ts";

const LEASES = /* @__PURE__ */ new WeakMap<ClientTransport, Set<object>>();

export function heldLeases(transport: ClientTransport): Set<object> {
  if (!LEASES.has(transport)) LEASES.set(transport, new Set());
  return LEASES.get(transport)!;
}

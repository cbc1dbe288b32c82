/** Asks busy servers about the objects that have no entry (src/data/types/directory/SPEC.md, "Buckets"). */
import { NO_BYTES, textOf } from "../../../../api/objects/messages.ts";
import type { Placement } from "../../../../api/types/directory/replies.ts";
import { KvorumError } from "../../../../core/errors.ts";
import type { Incoming } from "../route.ts";
import { OwnerRequests } from "./owner.ts";

const HOLDER_TIMEOUT_MS = 1_000;

/**
 * Returns a function that leaves `holder` in a placement only if that server owns the object now. A holder that does not
 * answer counts as the owner, as a hanging server with an entry does, and is not waited for again.
 */
export function confirmingHolders(incoming: Incoming): (placement: Placement) => Promise<Placement> {
  const silent = new Set<string>();
  return async (placement) => {
    const { holder: server, ...withoutHolder } = placement;
    if (server === undefined || silent.has(server)) return placement;
    const requests = new OwnerRequests(incoming, null);
    const request = { object: placement.key, method: "", args: NO_BYTES, timeout: HOLDER_TIMEOUT_MS };
    const outcome = await requests.ask({ kind: "owned", server, ...request });
    requests.close();
    if (outcome instanceof KvorumError) silent.add(server);
    else if (textOf(outcome.body) === "false") return withoutHolder;
    return placement;
  };
}

/** The route that deletes one object, as `delete` of the typed client does. */
import { z } from "zod";
import { NO_BYTES } from "../../../../api/objects/messages.ts";
import { oldKeysOf } from "../../../../api/objects/old-data/reply-keys.ts";
import { keptKey, latestKey, logKey, snapshotKey } from "../../../../api/objects/replicated.ts";
import * as keyCalls from "../../../../api/types/key/calls.ts";
import { commandOf, write } from "../calls.ts";
import { COMMON } from "../inputs.ts";
import { answering, route } from "../route.ts";
import { keysOf } from "./keyspace.ts";
import { OwnerRequests, resultOf } from "./owner.ts";
import { summaryOf } from "./summaries.ts";

const DEFAULT_TIMEOUT_MS = 10_000;

export const deleteRoute = route("DELETE /objects/{name}", {
  id: "deleteObject",
  group: "Objects",
  summary: "Delete an object",
  description: "A served object needs a server. The messages that it has sent still arrive.",
  query: COMMON,
  answers: answering("Whether it existed.", { deleted: z.boolean() }),
  async run(request) {
    const { incoming, query, keyOf } = request;
    const object = Buffer.from(request.element("name")).toString();
    if ((await summaryOf(keysOf(request), "served", object))?.exists !== true) {
      const args = [
        logKey(object),
        latestKey(object),
        snapshotKey(object),
        keptKey(object, "older"),
        keptKey(object, "newer"),
        ...oldKeysOf(object),
      ].map((key) => keyOf(Buffer.from(key)));
      const removal = { ...commandOf(args[0]!, keyCalls.remove()), args };
      return { body: { deleted: (await write(request, removal)) !== 0 } };
    }
    const [owner, timeout] = [new OwnerRequests(incoming, null), query.timeout ?? DEFAULT_TIMEOUT_MS];
    const outcome = await owner.ask({ kind: "delete", object, method: "", args: NO_BYTES, timeout });
    owner.close();
    return { body: { deleted: resultOf(outcome, z.boolean()) } };
  },
});

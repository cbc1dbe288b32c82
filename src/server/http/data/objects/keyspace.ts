/** Which keyspaces can have objects, and how routes read their keys. */
import type { z } from "zod";
import type { KeyspaceInfo } from "../../../../api/keyspaces.ts";
import { promisesOf } from "../../../../core/replication/replications.ts";
import { type HttpProblem, httpProblem, problem } from "../../problems.ts";
import { asking } from "../browsing/shown.ts";
import type { READING } from "../inputs.ts";
import type { Checked, Incoming } from "../route.ts";
import type { Keys } from "./summaries.ts";

export function refuseWithoutLog({ name, replication }: KeyspaceInfo): void {
  if (!promisesOf(replication).ordered)
    throw problem(
      "contradiction",
      `'${name}' is a ${replication} keyspace: it has no log, and so no objects.`,
    );
}

export function keysOf(request: Checked<z.infer<z.ZodObject<typeof READING>>, unknown>): Keys {
  refuseWithoutLog(request.incoming.keyspace);
  return (key) => asking(request, request.keyOf(Buffer.from(key)));
}

export const noSuchObject = ({ keyspace }: Incoming, kind: string, name: string): HttpProblem =>
  httpProblem("no-such-key", {
    message: `There is no ${kind} "${name}" in the keyspace ${keyspace.name}.`,
    hint: "Its first call creates an object. List them with: kvorum object ls",
  });

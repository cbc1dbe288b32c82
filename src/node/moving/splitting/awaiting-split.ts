/** An operator's commands that need keys to stay where they are wait for a split that the cluster has begun. */
import type { AdminRequest, AdminResult } from "../../../api/admin.ts";
import { KEY_GROUPS } from "../../../core/placement/hash-slot.ts";
import { isMerging } from "../../../core/replication/replications.ts";
import { applyCatalogCommand } from "../../catalog/commands.ts";
import { maySplit } from "../../catalog/splitting.ts";
import { whyChangeDoesNotFit } from "../unfit-changes.ts";
import { type Context, until } from "../prefixes/awaiting.ts";

type Request = Extract<AdminRequest, { readonly type: "migration-start" | "keyspace-take-over" }>;
type Done = (result: AdminResult) => void;

const LOST_TRACK: AdminResult = {
  ok: false,
  code: "no-leader",
  message: "This node has lost the cluster while it waited for a split of the keyspace. Ask again.",
};

export function afterSplit(node: Context, request: Request, attempt: (done: Done) => void, done: Done): void {
  const { name } = request;
  const isSplitting = (): boolean => {
    const keyspace = node.table().keyspace(name);
    if (keyspace?.autoSplit !== true || keyspace.layout === undefined) return false;
    // A split ends with spreading the new shards over the nodes.
    const isSpreading = keyspace.groups.some((id) => {
      const { replicas, settled } = node.table().group(id)!;
      return replicas.every(node.isUp) && settled.some((holder) => !replicas.includes(holder));
    });
    return keyspace.layout.resharding !== undefined || isSpreading;
  };
  const againFrom = (version: number): void =>
    until(
      node,
      () => node.table().catalog.version >= version && !isSplitting(),
      (came) => (came ? afterSplit(node, request, attempt, done) : done(LOST_TRACK)),
    );
  if (isSplitting()) return againFrom(0);
  const shards = node.table().keyspace(name)?.shards;
  // This node may not have heard of the split that is in the way, which may even be over by now.
  const answered: Done = (result) => {
    if (result.ok || (result.code !== "config-change-pending" && result.code !== "contradiction"))
      done(result);
    else
      node.readCatalog(() =>
        node.table().keyspace(name)?.shards === shards && !isSplitting() ? done(result) : againFrom(0),
      );
  };
  if (!needsAllShards(node, request)) return attempt(answered);
  const split = {
    type: "keyspace-alter",
    name,
    limits: {},
    shards: KEY_GROUPS,
    splitFor: "migration",
  } as const;
  return whyChangeDoesNotFit(node, split, (message) => {
    if (message !== null) done({ ok: false, code: "disk-full", message });
    else node.change(split, (result) => (result.ok ? againFrom(result.catalogVersion!) : answered(result)));
  });
}

/** Replicas that merge cannot be resharded, so a keyspace that migrates to them first gets all its shards. */
function needsAllShards({ table }: Context, request: Request): boolean {
  const keyspace = table().keyspace(request.name);
  return (
    request.type === "migration-start" &&
    isMerging(request.to.replication) &&
    keyspace !== undefined &&
    maySplit(keyspace) &&
    applyCatalogCommand(table().catalog, request).result.ok
  );
}

/** Drops a keyspace whose data lies in etcd, and deletes that data. */
import type { AdminRequest, AdminResult } from "../../api/admin.ts";
import type { RoutingTable } from "../catalog/routing-table.ts";
import type { ExternalEngine } from "../replicas/external.ts";

export type DropRequest = Extract<AdminRequest, { readonly type: "keyspace-drop" }>;

/**
 * Erases before `drop`, so that a failure leaves a keyspace whose drop can be repeated, and after it, for what clients
 * have written meanwhile.
 */
export function dropExternal(
  engine: Pick<ExternalEngine, "erase">,
  table: () => RoutingTable,
  { name, force = false }: DropRequest,
  drop: (done: (result: AdminResult) => void) => void,
  done: (result: AdminResult) => void,
): void {
  const group = table().keyspace(name)?.groups[0];
  const fail = (message: string): void => done({ ok: false, code: "unknown", message });
  const afterDrop = (result: AdminResult): void => {
    const present = table().keyspace(name)?.groups[0] ?? group;
    // What a new keyspace of this name has stored must stay.
    if (!result.ok || present !== group) return done(result);
    return engine.erase(name, (problem) => {
      const left = `etcd may still have keys of "${name}". To delete them, create it and drop it again`;
      // The catalog says that the data stays, as it does after a drop through a node of 1.4.0.
      if (problem === null) done({ ...result, detail: `keyspace ${name} is dropped, with its data in etcd` });
      else if (force) done({ ...result, detail: `keyspace ${name} is dropped; ${left}` });
      else fail(`The keyspace was dropped, but ${left}. ${problem}`);
    });
  };
  engine.erase(name, (problem) => {
    if (problem === null || force) drop(afterDrop);
    else
      fail(`"${name}" was not dropped. ${problem} If etcd is lost, --force drops it without deleting there.`);
  });
}

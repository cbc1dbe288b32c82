/** While some nodes are too old to hand keys over, these checks keep a new keyspace from hiding keys. */
import type { ErrorCode } from "../../core/errors.ts";
import { Failure } from "../../core/reply.ts";
import { SINCE } from "../../core/versions.ts";
import { failureReply } from "../../data/engine/failures.ts";
import type { Operation } from "../../data/engine/log/batch.ts";
import { namedKeys } from "../../data/engine/transactions/holds.ts";
import { KEYSPACE_NAME } from "../../core/text/keyspace-name.ts";
import { committedVersion, DEFAULT_KEYSPACE, type ReadCatalog } from "../catalog/state.ts";
import { whyNotYet } from "../catalog/upgrade.ts";
import type { NodeContext } from "../context.ts";
import { findHidden } from "../moving/prefixes/hidden.ts";
import { keysText } from "../moving/prefixes/phases.ts";

/** A keyspace is not created over keys that are there. */
export function refuseToHideKeys(
  node: NodeContext,
  name: string,
  done: (refusal: [code: ErrorCode, message: string] | null) => void,
): void {
  const table = node.table();
  const home = table.keyspace(DEFAULT_KEYSPACE);
  const isUpgrading =
    table.clusterVersion < SINCE.prefixes && committedVersion(node.options.addresses) >= SINCE.prefixes;
  if (!isUpgrading || home === undefined || table.keyspace(name) !== undefined || !KEYSPACE_NAME.test(name))
    return done(null);
  return findHidden(node.askShard, home.groups, [name], (found) => {
    if (found instanceof Failure) return done(["no-leader", `"${name}" was not created: ${found.message}`]);
    if (found.length === 0) return done(null);
    const what = `Taking over the ${keysText(found[0]!.keys)} that ${DEFAULT_KEYSPACE} has with the prefix "${name}:"`;
    return done(whyNotYet(node.table().catalog, { version: SINCE.prefixes, what }, node.versionOf));
  });
}

const RETRY_MS = 250;

/**
 * Keyspaces that were created but are not yet in this node's catalog. Their keys would go to the default
 * keyspace and be hidden there, and the creator waits only briefly for a lagging node, so the node refuses
 * these keys.
 */
export class AnnouncedKeyspaces {
  readonly #node: NodeContext;
  readonly #readCatalog: ReadCatalog;
  readonly #announced = new Set<{ readonly name: string }>();

  constructor(node: NodeContext, readCatalog: ReadCatalog) {
    this.#node = node;
    this.#readCatalog = readCatalog;
  }

  /** Refuses the keyspace's keys from now on. Call the result after waiting for the catalog to show it. */
  add(name: string): () => void {
    const entry = { name };
    this.#announced.add(entry);
    const settle = (): void => {
      if (this.#isKnown(name)) this.#announced.delete(entry);
      if (!this.#announced.has(entry)) return;
      // It may have been dropped since, and never show up.
      this.#readCatalog((isCurrent) => {
        if (isCurrent) this.#announced.delete(entry);
        else this.#node.clock.setTimer(RETRY_MS, settle);
      });
    };
    return settle;
  }

  refuse(operation: Operation): Failure | null {
    if (this.#announced.size === 0) return null;
    const { reads, writes } = namedKeys(operation);
    for (const { name } of this.#announced) {
      if (!this.#isKnown(name) && [...reads, ...writes].some((key) => key.startsWith(`${name}:`)))
        return failureReply("no-leader", `This node has yet to catch up with the new keyspace "${name}".`);
    }
    return null;
  }

  close(): void {
    this.#announced.clear();
  }

  #isKnown(name: string): boolean {
    return this.#node.table().keyspace(name) !== undefined;
  }
}

/**
 * A node's catalog may be arbitrarily stale. So no part of a node says that a keyspace or a shard does not exist
 * before it has asked here.
 */
import type { AdminRequest } from "../../api/admin.ts";
import type { Settings } from "../../api/settings.ts";
import type { GroupId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Failure } from "../../core/reply.ts";
import type { Clock } from "../../core/world.ts";
import { failureReply } from "../../data/engine/failures.ts";
import { prefixOf } from "../../data/engine/state/prefixes.ts";
import type { Inquiries } from "../network/peers/inquiries.ts";
import { pinnedScriptHomes } from "../catalog/pins.ts";
import { isRangeCommand } from "../catalog/ranges.ts";
import type { CatalogReader } from "./catalog-reader-api.ts";
import type { RoutingTable } from "../catalog/routing-table.ts";
import { SETTINGS_TOPIC } from "../catalog/settings.ts";
import { type ReadCatalog, SYSTEM_KEYSPACE } from "../catalog/state.ts";

type Done = (refusal: Failure | null) => void;

interface ReaderHost {
  readonly clock: Clock;
  readonly inquiries: Pick<Inquiries, "serve">;
  readonly maxWaiting: number;
  readonly read: ReadCatalog;
  table(): RoutingTable;
  /** To the farthest node. */
  roundTrip(): Millis;
}

/** Short, as the caller may be better off at another node. */
const WAIT_MS = 1000;
const WAIT_ROUND_TRIPS = 4;

export const CATALOG_BEHIND = "This node may have yet to learn of a new keyspace or shard.";
export const BEHIND = failureReply("no-leader", CATALOG_BEHIND, "Try again, or ask another node.");

export class NodeCatalogReader implements CatalogReader {
  readonly #host: ReaderHost;
  /** They share the next read: the one under way may have begun before the change that they ask about. */
  readonly #waiting: Done[] = [];
  readonly #listeners: (() => void)[] = [];
  #isReading = false;

  constructor(host: ReaderHost) {
    this.#host = host;
    host.inquiries.serve(SETTINGS_TOPIC, () => {
      this.noteChange();
      return host.table().catalog.version;
    });
  }

  settings(): Partial<Settings> {
    return this.#host.table().catalog.settings ?? {};
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  noteChange(): void {
    for (const listener of this.#listeners) listener();
  }

  catchUp(done: Done): void {
    if (this.#waiting.length >= this.#host.maxWaiting) return done(BEHIND);
    this.#waiting.push(done);
    return this.#read();
  }

  lacks(group: GroupId): boolean {
    const table = this.#host.table();
    return table.group(group) === undefined || table.isShadow(group);
  }

  confirmMissing(group: GroupId, done: Done): void {
    if (this.#host.table().isDropped(group)) done(null);
    else this.catchUp((refusal) => done(this.#host.table().group(group) === undefined ? refusal : BEHIND));
  }

  pinnedScriptHomes(): readonly GroupId[] {
    return pinnedScriptHomes(this.#host.table().catalog);
  }

  refuseFlush(group: GroupId): Failure | null {
    const why = this.#host.table().closed?.whyPartlyClosed(group);
    return why === undefined ? null : failureReply("contended", why);
  }

  ownerOf(key: Uint8Array, database: number): string {
    const name = database === 0 ? prefixOf(key) : null;
    if (name === null) return "";
    const table = this.#host.table();
    const floor = table.catalog.dropped?.names.find(([dropped]) => dropped === name)?.[1];
    return `${table.keyspaceOfKey(key, database)?.groups[0]} ${floor}`;
  }

  #read(): void {
    if (this.#isReading || this.#waiting.length === 0) return;
    this.#isReading = true;
    const { clock } = this.#host;
    const served = this.#waiting.splice(0);
    const end = (isCurrent: boolean): void => {
      if (served.length === 0) return;
      timer.cancel();
      for (const done of served.splice(0)) done(isCurrent ? null : BEHIND);
      this.#isReading = false;
      this.#read();
    };
    const timer = clock.setTimer(WAIT_MS + WAIT_ROUND_TRIPS * this.#host.roundTrip(), () => end(false));
    // Callers may go on to use the system group, which is in the middle of a step when it answers.
    this.#host.read((isCurrent) => clock.defer(() => end(isCurrent)));
  }
}

/** Whether the request is about a shard or a keyspace that the table lacks. */
export function namesUnknown(table: RoutingTable, request: AdminRequest): boolean {
  if ("group" in request) return request.group >= table.catalog.nextGroup;
  // For other requests only the leader of the system group looks the name up.
  const isCheckedHere =
    isRangeCommand(request) || request.type === "keyspace-alter" || request.type === "keyspace-drop";
  return isCheckedHere && request.name !== SYSTEM_KEYSPACE && table.keyspace(request.name) === undefined;
}

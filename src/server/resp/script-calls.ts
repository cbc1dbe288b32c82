/**
 * Tracks which of a connection's scripts can go directly to their shard. The others may need to fetch their
 * code or facts from outside the shard first, and must not be overtaken.
 */
import { binaryString } from "../../core/bytes.ts";
import type { GroupId } from "../../core/ids.ts";
import { keepingLast } from "../../data/engine/arguments/last-result.ts";
import { type DatabaseCall, databaseOfCall } from "../../data/engine/database-call.ts";
import { idOf } from "../../data/engine/records/record-ids.ts";
import { HOME_KEY, routingKeyOf } from "../../data/engine/state/scope.ts";
import { needsOf } from "../../data/scripts/outside.ts";
import type { CallOptions, KvorumNode } from "../../node/api.ts";
import { sectionsForScripts } from "./session/info.ts";
import type { Session } from "./session.ts";

const MAX_REMEMBERED = 1000;
const MAX_NAME_BYTES = 40;

const needsOfSource = keepingLast((source) => needsOf(binaryString(source)));

export class ScriptCalls {
  /** For each shard, the SHA-1 or the name of what was called there. */
  #sent: Map<GroupId | null, Set<string>> | undefined;
  #remembered = 0;
  #last: { readonly given: CallOptions; readonly withInfo: CallOptions } | undefined;

  /** To be asked once for each call, in their order. */
  isDirect(node: KvorumNode, call: DatabaseCall): boolean {
    if (call.spec.script === undefined) return true;
    if (call.spec.script === "script") return needsOfSource(call.args[0]!) === 0;
    const group = node.groupOfKey(routingKeyOf(call), databaseOfCall(call));
    if (call.spec.script === "function" && group !== node.groupOfKey(HOME_KEY, 0)) return false;
    const name = call.args[0]!;
    const id = idOf(name.length > MAX_NAME_BYTES ? name.subarray(0, MAX_NAME_BYTES) : name);
    if (this.#sent?.get(group)?.has(id) === true) return true;
    if (this.#remembered === MAX_REMEMBERED) this.forget();
    this.#sent ??= new Map();
    this.#sent.set(group, (this.#sent.get(group) ?? new Set<string>()).add(id));
    this.#remembered++;
    return false;
  }

  /** Adds the connection's INFO. A connection's options rarely change, so the last result is kept. */
  withInfo(session: Session, given: CallOptions): CallOptions {
    if (this.#last?.given !== given)
      this.#last = {
        given,
        withInfo: { ...given, info: (database) => sectionsForScripts(session, database) },
      };
    return this.#last.withInfo;
  }

  /** After SCRIPT FLUSH, SCRIPT LOAD or NOSCRIPT, an earlier call says nothing about what a shard has. */
  forget(): void {
    this.#sent = undefined;
    this.#remembered = 0;
  }
}

/**
 * Tracks which of a connection's scripts can go directly to their shard. The others may need to fetch their
 * code first, and must not be overtaken.
 */
import { binaryString } from "../../core/bytes.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import { HOME_KEY, routingKeyOf } from "../../data/engine/scope.ts";
import type { KvorumNode } from "../../node/api.ts";

const MAX_REMEMBERED = 1000;

export class ScriptCalls {
  #sent: Set<string> | undefined;

  /** To be asked once for each call, in their order. */
  isDirect(node: KvorumNode, call: CommandCall): boolean {
    if (call.spec.script === "script" || call.spec.script === undefined) return true;
    const group = node.groupOfKey(routingKeyOf(call));
    if (call.spec.script === "function") return group === node.groupOfKey(HOME_KEY);
    const id = `${group} ${binaryString(call.args[0]!.subarray(0, 40))}`;
    const sent = (this.#sent ??= new Set());
    if (sent.has(id)) return true;
    if (sent.size === MAX_REMEMBERED) sent.clear();
    sent.add(id);
    return false;
  }

  /** After SCRIPT FLUSH or SCRIPT LOAD, an earlier call says nothing about what a shard has. */
  forget(): void {
    this.#sent = undefined;
  }
}

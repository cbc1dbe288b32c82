/** Shard commands by which a restore removes the keys that it replaces (src/server/backup/SPEC.md). */
import { TYPES } from "../../../api/types/table.ts";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { readU64 } from "../../../core/encoding/big-endian.ts";
import { SINCE } from "../../../core/versions.ts";
import { Offers } from "../../commands/pops/offers.ts";
import { keyArg } from "../../engine/arguments/arguments.ts";
import type { CommandSpec } from "../../engine/contract.ts";
import { noKeys, writeCommand } from "../../engine/define.ts";
import { headerType, headerVersion } from "../../engine/records/header.ts";
import { clearFoundKey, findKeyToWrite } from "../../engine/keys/keys.ts";
import { forgetRemembered, KEYS_BY_EXPIRY } from "../../engine/sessions/remembered.ts";
import { FIXED_DEADLINE } from "../../engine/state/rewinds.ts";
import { WHOLE_SHARD } from "../../engine/transactions/holds.ts";
import { inPieces, PIECE } from "../../engine/work.ts";
import { numberArg } from "../ranges/define.ts";
import { selectorOf } from "./selection.ts";

/** Running processes act on these leases, so removing one would admit a second holder. */
const LEASED: ReadonlySet<number> = new Set([TYPES.lock.code, TYPES.directory.code]);

export const clearingCommands: readonly CommandSpec[] = [
  /**
   * `version key ...` removes those keys that have not changed after the version, and counts them. In a merging
   * shard it is `.trim`.
   */
  writeCommand({
    id: 724,
    name: ".restore-clear",
    cost: { work: "arguments", written: "arguments", reply: "small" },
    arity: -3,
    keys: (args) => [...args.keys()].slice(1),
    frees: true,
    lasting: true,
    peerVersion: SINCE.closedRestores,
    *run(records, args, context) {
      const version = numberArg(args, 0);
      let removed = 0;
      yield* inPieces(args.slice(1), (arg) => {
        const key = binaryString(arg);
        const header = findKeyToWrite(records, context, key);
        if (header === undefined || headerVersion(header) > version || LEASED.has(headerType(header))) return;
        clearFoundKey(records, context, key, header);
        removed++;
      });
      return removed;
    },
  }),
  /**
   * `prefix [pattern ...]` answers 1 while a prepared transaction, or an offer that returns, may yet write such a
   * key. It is logged so that it follows all writes that the leader has accepted.
   */
  writeCommand({
    id: 725,
    name: ".restore-pending",
    cost: { work: "page", written: "arguments", reply: "small" },
    arity: -2,
    keys: noKeys,
    frees: true,
    lasting: true,
    housekeeping: true,
    peerVersion: SINCE.closedRestores,
    run(records, args, { shard }) {
      const match = args.slice(1).map((pattern) => binaryString(pattern));
      const selects = selectorOf({ prefix: keyArg(args, 0), ...(match.length > 0 && { match }) });
      const isHeld = [...shard.transactions.prepared.values()].some(
        ({ claim }) => claim === WHOLE_SHARD || [...claim.reads, ...claim.writes].some(selects),
      );
      return Number(isHeld || new Offers(records).all().some(({ key }) => selects(binaryString(key))));
    },
  }),
  /**
   * `time from` forgets the idempotency keys of writes since the time, in one page of their index. A key that has come
   * from another shard has no time, and is forgotten too. Answers where the next page begins, or null.
   */
  writeCommand({
    id: 727,
    name: ".restore-forget",
    cost: { work: "page", written: "arguments", reply: "small" },
    arity: 3,
    keys: noKeys,
    frees: true,
    lasting: true,
    housekeeping: true,
    peerVersion: SINCE.undoneWrites,
    ranges: (_records, args) => [{ space: KEYS_BY_EXPIRY, from: keyArg(args, 1), limit: PIECE }],
    run(records, args, { shard, loaded: [page] }) {
      const { entries, more } = page!;
      for (const { id, value: origin } of entries)
        if (origin.length <= FIXED_DEADLINE.length || readU64(origin, 0) >= numberArg(args, 0))
          forgetRemembered(records, shard, KEYS_BY_EXPIRY, id);
      return more ? binaryBytes(`${entries.at(-1)!.id}\0`) : null;
    },
  }),
];

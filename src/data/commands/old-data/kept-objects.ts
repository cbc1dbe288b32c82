/** Protects the messages of served objects from servers of 0.3.0 (src/data/OLD-DATA.md). */
import { KEPT_FIELD } from "../../../api/objects/served.ts";
import { TYPES } from "../../../api/types/table.ts";
import type { RecordReader } from "../../../core/records.ts";
import { findElement } from "../../engine/keys/elements.ts";
import { type Header, headerType } from "../../engine/records/header.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";

/** What such a server gives the hash of an object that it has erased. */
const ERASED_LIFETIME_MS = 1_200_000;
const SERVED_KEY = /^(?:[^:]*:)?served\/\{.*\}$/s;

/** Whether an expiry at `moment` comes from such an erasure, and would take messages with it. */
export const wouldLoseMessages = (
  records: RecordReader,
  { shard, time }: ShardContext,
  key: string,
  header: Header,
  moment: number,
): boolean =>
  moment - time === ERASED_LIFETIME_MS &&
  shard.knowsObjects &&
  headerType(header) === TYPES.hash.code &&
  SERVED_KEY.test(key) &&
  findElement(records, header, KEPT_FIELD) !== undefined;

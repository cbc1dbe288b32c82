/** Has the lists of an object follow its rows, by messages that commit with its calls (SPEC.md, LS3 to LS6). */
import type { SentRow } from "../../../api/objects/served.ts";
import { rowMethod, tableOfRows } from "../../classes/listed.ts";
import type { Backend } from "../base/backend.ts";
import { findReceiver } from "../messaging/draft.ts";
import type { Channel, Message, SentMessages, Unsent } from "../messaging/sent.ts";
import type { LoadedState } from "../storage/loaded-state.ts";
import { areSent, isSameList, type List, listOf, type Row } from "./rows.ts";

/** In the place of a digest: the list may have any row of the object, or none. */
const UNKNOWN = "";

/** The arguments of a row's message. The row is null for a removal. */
export type RowArguments = readonly [keyspace: string, name: string, row: string | null];

export interface RowSender {
  readonly host: Backend;
  readonly name: string;
  send(message: Unsent): void;
  /** Begins anew with a channel whose waiting messages have changed. */
  restart(channel: Channel): void;
}

/** Null unless the message carries a row. */
export function listOfMessage({ keyspace, object, method }: Message): List | null {
  const table = tableOfRows(method);
  return table === null ? null : { keyspace, object, table };
}

/** The next `sendRows` tells each of these lists anew which row it is to have, if any. */
export function doubtLists(loaded: LoadedState, lists: readonly List[]): void {
  for (const list of lists)
    loaded.sentRows = [
      ...(loaded.sentRows ?? []).filter((each) => !isSameList(listOf(each), list)),
      [list.keyspace, list.object, list.table, UNKNOWN],
    ];
}

/** Sends the rows that have changed, and removes those that are gone. Returns whether any waits for a receipt. */
export function sendRows(sender: RowSender, loaded: LoadedState, rows: readonly Row[]): boolean {
  if (areSent(rows, loaded.sentRows)) return false;
  const { caller, names } = sender.host;
  const { sent } = loaded.needSchedule();
  const before = loaded.sentRows ?? [];
  const left = before.map(listOf).filter((list) => !rows.some((row) => isSameList(row, list)));
  const after: SentRow[] = [];
  let isBehind = false;
  for (const list of [...left, ...rows]) {
    const { keyspace, object, table } = list;
    const row = rows.find((each) => each === list);
    const last = before.find((each) => isSameList(listOf(each), list));
    // A build that has never known the list may lack its keyspace.
    const isDue = row?.digest !== last?.[3] && findReceiver(caller.handles, keyspace) !== undefined;
    if (isDue && dropEarlier(sender, sent, list)) {
      const args = JSON.stringify([names.keyspace, sender.name, row?.text ?? null] satisfies RowArguments);
      sender.send({ keyspace, object, method: rowMethod(table), args, onRefused: undefined });
      if (row !== undefined) after.push([keyspace, object, table, row.digest]);
    } else {
      isBehind ||= isDue;
      if (last !== undefined) after.push(last);
    }
  }
  loaded.sentRows = after.length === 0 ? undefined : after;
  return isBehind;
}

/** Gives up an earlier row that the list has refused. Returns false while one may be on its way. */
function dropEarlier(sender: RowSender, sent: SentMessages, list: List): boolean {
  const method = rowMethod(list.table);
  for (const { message } of sent.refused.values())
    if (message.method === method && isSameList(listOfMessage(message)!, list)) sent.discard(message.id);
  const earlier = sent.channelTo(list)?.waiting.find((message) => message.method === method);
  if (earlier === undefined) return true;
  if (sent.refusalOf(earlier.id) === undefined) return false;
  sender.restart(sent.skip(list, 1));
  return true;
}

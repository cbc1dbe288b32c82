/** Has the lists of an object follow its rows, by messages that commit with its calls (SPEC.md, LS3 to LS6). */
import { rowMethod, tableOfRows } from "../../classes/listed.ts";
import type { Backend } from "../base/backend.ts";
import { findReceiver } from "../messaging/draft.ts";
import type { Channel, Message, SentMessages, Unsent } from "../messaging/sent.ts";
import type { LoadedState } from "../storage/loaded-state.ts";
import { areSent, byList, idOf, type List, type Row, unpacked } from "./rows.ts";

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

/** By the id of each list. */
type Digests = Map<string, { readonly list: List; readonly digest: string }>;

function digestsOf({ sentRows }: LoadedState): Digests {
  const entries = [...byList(unpacked(sentRows))];
  return new Map(entries.map(([id, { list, row }]) => [id, { list, digest: row.digest }]));
}

function store(loaded: LoadedState, digests: Digests): void {
  const rows = new Map<string, readonly [string, string, string, string[]]>();
  for (const { list, digest } of digests.values()) {
    const { keyspace, table, object } = list;
    const id = `${keyspace} ${digest} ${table}`;
    if (!rows.has(id)) rows.set(id, [keyspace, table, digest, []]);
    rows.get(id)![3].push(object);
  }
  loaded.sentRows = rows.size === 0 ? undefined : [...rows.values()];
}

/** The next `sendRows` tells each of these lists anew which row it is to have, if any. */
export function doubtLists(loaded: LoadedState, lists: readonly List[]): void {
  const digests = digestsOf(loaded);
  for (const list of lists) digests.set(idOf(list), { list, digest: UNKNOWN });
  store(loaded, digests);
  loaded.state.graph.listedFrom = null;
}

/** An object that has left the list, or has sent its removal, has nothing to add. */
export function onListErased(loaded: LoadedState, args: string): void {
  const [list] = JSON.parse(args) as [List];
  if (digestsOf(loaded).has(idOf(list))) doubtLists(loaded, [list]);
}

/** Sends the rows that have changed, and removes those that are gone. Returns whether any waits for a receipt. */
export function sendRows(sender: RowSender, loaded: LoadedState, rows: readonly Row[]): boolean {
  if (areSent(rows, loaded.sentRows)) return false;
  const { caller, names } = sender.host;
  const { sent } = loaded.needSchedule();
  const [before, wanted] = [digestsOf(loaded), byList(rows)];
  const after: Digests = new Map();
  let isBehind = false;
  for (const id of new Set([...wanted.keys(), ...before.keys()])) {
    const [row, last] = [wanted.get(id)?.row, before.get(id)];
    const { list } = wanted.get(id) ?? last!;
    const { keyspace, object, table } = list;
    // A build that has never known the list may lack its keyspace.
    const isDue = row?.digest !== last?.digest && findReceiver(caller.handles, keyspace) !== undefined;
    if (isDue && dropEarlier(sender, sent, list)) {
      const args = JSON.stringify([names.keyspace, sender.name, row?.text ?? null] satisfies RowArguments);
      sender.send({ keyspace, object, method: rowMethod(table), args, onRefused: undefined });
      if (row !== undefined) after.set(id, { list, digest: row.digest });
    } else {
      isBehind ||= isDue;
      if (last !== undefined) after.set(id, last);
    }
  }
  store(loaded, after);
  return isBehind;
}

/** Gives up an earlier row that the list has refused. Returns false while one may be on its way. */
function dropEarlier(sender: RowSender, sent: SentMessages, list: List): boolean {
  const method = rowMethod(list.table);
  for (const { message } of sent.refused.values())
    if (message.method === method && idOf(listOfMessage(message)!) === idOf(list)) sent.discard(message.id);
  const earlier = sent.channelTo(list)?.waiting.find((message) => message.method === method);
  if (earlier === undefined) return true;
  if (sent.refusalOf(earlier.id) === undefined) return false;
  sender.restart(sent.skip(list, 1));
  return true;
}

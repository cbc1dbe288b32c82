/**
 * Named views of a channel. Its final log of changes gives every state that it has had. Each view that a page showed
 * has to be that of one such state, no older than its last view or any result that the page had got.
 */
import { ACCEPTED, refused, type Verdict } from "../verdict.ts";

export interface Message {
  readonly author: string;
  /** Only its author sees it. */
  readonly isPrivate: boolean;
  readonly edits: number;
}

export type ChannelChange =
  | { readonly type: "set"; readonly key: string; readonly message: Message }
  | { readonly type: "delete"; readonly key: string }
  | { readonly type: "topic"; readonly text: string }
  | { readonly type: "ban" | "unban"; readonly user: string };

export type ViewName = "history" | "near" | "written" | "topic" | "first";

/** The view `near` grows both ways from this key. */
export const NEAR_KEY = "000000000012";

export interface SeenView {
  readonly time: number;
  readonly user: string;
  readonly view: ViewName;
  /** As JSON. Null: the page was refused. */
  readonly value: string | null;
  readonly hasMore: boolean;
  readonly hasPrevious?: boolean;
  /** The number of changes that it has to show at least. */
  readonly floor: number;
}

interface State {
  readonly messages: ReadonlyMap<string, Message>;
  readonly topic: string;
  readonly banned: readonly string[];
}

function after(state: State, change: ChannelChange): State {
  if (change.type === "topic") return { ...state, topic: state.topic + change.text };
  if (change.type === "ban") return { ...state, banned: [...state.banned, change.user] };
  if (change.type === "unban")
    return { ...state, banned: state.banned.filter((user) => user !== change.user) };
  const messages = new Map(state.messages);
  if (change.type === "set") messages.set(change.key, change.message);
  else if (change.type === "delete") messages.delete(change.key);
  return { ...state, messages };
}

function isViewOf(state: State, { user, view, value, hasMore, hasPrevious }: SeenView): boolean {
  if (value === null || state.banned.includes(user)) return value === null && state.banned.includes(user);
  if (view === "topic") return value === JSON.stringify(state.topic);
  const all = Array.from(state.messages, ([key, message]) => ({ key, value: message }));
  if (view === "first") return value === JSON.stringify(all.slice(0, 2).map(({ key }) => key));
  if (view === "near") {
    const shown = JSON.parse(value) as typeof all;
    const earlier = shown.filter(({ key }) => key <= NEAR_KEY).length;
    const middle = all.filter(({ key }) => key <= NEAR_KEY).length;
    const [from, to] = [middle - earlier, middle - earlier + shown.length];
    return value === JSON.stringify(all.slice(hasMore ? from : 0, hasPrevious ? to : all.length));
  }
  const rows = all.filter(
    ({ value: { author, isPrivate } }) => author === user || (view === "history" && !isPrivate),
  );
  const length = hasMore ? (JSON.parse(value) as unknown[]).length : rows.length;
  return (
    value === JSON.stringify(view === "history" ? rows.slice(rows.length - length) : rows.slice(0, length))
  );
}

export function checkViews(log: readonly ChannelChange[], seen: readonly SeenView[]): Verdict {
  const states: State[] = [{ messages: new Map(), topic: "", banned: [] }];
  for (const change of log) states.push(after(states.at(-1)!, change));
  const shown = new Map<string, number>();
  for (const each of seen) {
    const { user, view, time, value } = each;
    const from = Math.max(each.floor, shown.get(`${user} ${view}`) ?? 0);
    const at = states.findIndex((state, position) => position >= from && isViewOf(state, each));
    shown.set(`${user} ${view}`, at);
    if (at >= 0) continue;
    const last = states.findLastIndex((state) => isViewOf(state, each));
    const problem =
      last < 0 ? "what the channel never was" : `the channel after ${last} changes, and not ${from} or more`;
    return refused(`views: at ${time} ms, the view ${view} of ${user} shows ${problem}`, [
      value ?? "a refusal",
    ]);
  }
  return ACCEPTED;
}

/** The chat: one object for each channel, and one for each user. Nothing else is stored. */
import { context, type Database, served, servedContext, table, type TablePage } from "kvorum/client";
import type { Visitor } from "kvorum/gateway";
import { z } from "zod";
import { askModel } from "./model.ts";
import { NAME } from "./names.ts";

class Channel {
  /** For each member, the key of the last message that they have read. */
  members = table<string>({ onChange: "_onMember" });
  messages = table<{ author: string; text: string; answer?: string }>({ by: ["author"] });
  /** For `allow` and the listing, which read only fields. */
  admitted = new Set<string>();
  /** Those who have messages here, also after they have left. */
  authors = new Set<string>();
  /** The unfinished answers, by the key of their question. A row would be stored whole for each token. */
  drafts: Record<string, string> = {};

  allow({ id }: Visitor, method?: string) {
    return method === "join" ? NAME.test(context().name) : this.admitted.has(id);
  }
  join() {
    if (!this.admitted.has(me())) this.members.set(me(), "");
  }
  leave() {
    this.members.delete(me());
  }
  post(text: string) {
    this.authors.add(me());
    return this.messages.add({ author: me(), text });
  }
  ask(text: string) {
    servedContext().start("_answer", this.post(text));
  }
  async markRead(key: string) {
    if (key > (await this.members.get(me()))!) this.members.set(me(), key);
  }
  history(_visitor: Visitor, page: TablePage) {
    return this.messages.last(30, page);
  }
  answering() {
    return this.drafts;
  }
  async unread({ id }: Visitor) {
    return this.messages.count({ after: await this.members.get(id) }, 100);
  }
  /** A message from a deleted user's object. It sends itself again until all their messages are gone. */
  async forget(user: string): Promise<void> {
    const { db, name, send } = servedContext<Db>();
    const written = await this.messages.by("author", user).last(100);
    this.members.delete(user);
    for (const { key } of written) {
      this.messages.delete(key);
      delete this.drafts[key];
    }
    if (written.length > 0) send(db.channels, name).forget(user);
    else this.authors.delete(user);
  }
  /** The trigger: however a member comes or goes, their rights follow. */
  _onMember(user: string, read?: string): void {
    this.admitted[read === undefined ? "delete" : "add"](user);
  }
  /** The listings: Kvorum keeps this channel in the tables of these users. */
  _forMembers() {
    return { in: [...this.admitted], row: true };
  }
  _forAuthors() {
    return { in: [...this.authors], row: true };
  }
  /** Background work: all members see the answer grow. If its server dies, it begins again at another. */
  async *_answer(key: string) {
    const message = await this.messages.get(key);
    if (message === undefined) return;
    this.drafts[key] = "";
    for await (const token of askModel(message.text)) {
      if (this.drafts[key] === undefined) return; // Its author was deleted.
      yield (this.drafts[key] += token);
    }
  }
  /** The ending: it runs once, however the work has ended. */
  async _onAnswered(key: string) {
    const message = await this.messages.get(key);
    if (message !== undefined) message.answer = this.drafts[key] ?? message.answer ?? "";
    delete this.drafts[key];
  }
}

class User {
  joined = table<true>({ of: "channels", onChange: "_onChannel" });
  postedIn = table<true>({ of: "channels", onChange: "_onChannel" });
  /** Stays, since a channel may yet report that the user has joined it. */
  isDeleted = false;

  async myChannels() {
    return this.isDeleted ? null : (await this.joined.first(1000)).map(({ key }) => key);
  }
  async deleteAccount() {
    this.isDeleted = true;
    for (const list of [this.joined, this.postedIn])
      for (const { key } of await list.first(Infinity)) this._onChannel(key, true);
  }
  _onChannel(channel: string, isListed?: true): void {
    const { db, name, send } = servedContext<Db>();
    if (isListed && this.isDeleted) send(db.channels, channel).forget(name);
  }
}

const me = () => context().caller!.id;
const [none, text] = [z.tuple([]), z.tuple([z.string().trim().min(1).max(2000)])];
const schemas = { join: none, leave: none, post: text, ask: text, markRead: z.tuple([z.string().max(12)]) };
const endings = { _answer: "_onAnswered" };
const listed = { _forMembers: "users.joined", _forAuthors: "users.postedIn" } as const;
export const keyspaces = {
  channels: served(Channel, { replication: "active", shards: 2, schemas, endings, listed }),
  users: served(User, { replication: "active", schemas: { deleteAccount: none } }),
};
export type Db = Database<typeof keyspaces>;

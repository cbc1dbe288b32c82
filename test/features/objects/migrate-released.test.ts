/** What the option `migrate` of 1.4.0 has and has not yet upgraded, opened with the same migration as steps. */
import { expect, test } from "vitest";
import { hasRelease, RELEASE_IN_HISTORY, RELEASES } from "../../cluster/released.testkit.ts";
import { missing } from "../../requirements.ts";
import { type Build, released, startNode, TODAY } from "./builds.testkit.ts";

interface Text {
  text: string;
}

const cluster = await startNode();

const step = ({ text }: Text, from: number): Text => ({ text: `${text} ${from + 1}` });
function migrate(old: Text, from: number): Text {
  if (old.text === "hard") throw new Error("not yet");
  return step(from < 2 ? step(old, 1) : old, 2);
}

class Note {
  text = "";

  write(text: string): void {
    this.text = text;
  }
}

/** The fields and the rows have the same migration. */
async function deploy({ connect, replicated, served, table }: Build, version: number, migration: object) {
  class Book {
    text = "";
    rows = table<Text>(migration);

    write(text: string, ...rows: string[]): void {
      this.text = text;
      for (const row of rows) this.rows.add({ text: row });
    }
    async read(): Promise<string[]> {
      return [this.text, ...(await this.rows.first(9)).map(({ value }) => value.text)];
    }
  }
  const options = { shards: 1, version, ...migration };
  const keyspaces = { books: served(Book, options), notes: replicated(Note, options) };
  const db = await connect(cluster, { keyspaces, ensure: true });
  const server = await db.books.serve({ onError: () => undefined });
  return { db, stop: () => server.drain().then(() => db.close()) };
}

test.skipIf(missing(RELEASE_IN_HISTORY, !hasRelease()))(
  "objects and rows pass each step once, however far migrate has come with them",
  async () => {
    const old = await released(RELEASES["1.4.0"]);
    const first = await deploy(old, 1, {});
    for (const name of ["easy", "hard"]) {
      await first.db.books.get(name).call.write(name, "easy", "hard");
      await (await first.db.notes.open(name)).call.write(name);
    }
    await first.stop();

    const second = await deploy(old, 3, { migrate });
    const { failed } = await second.db.books.upgrade();
    expect(Object.fromEntries(failed.map(({ name, rows }) => [name, rows?.length]))).toEqual({ easy: 1 });
    expect(await second.db.notes.upgrade()).toMatchObject({ upgraded: 1, failed: [{ name: "hard" }] });
    await second.stop();

    const { db, stop } = await deploy(TODAY, 3, { migrations: { 2: step, 3: step } });
    for (const name of ["easy", "hard"]) {
      expect(await db.books.get(name).call.read()).toEqual([`${name} 2 3`, "easy 2 3", "hard 2 3"]);
      expect((await db.notes.open(name)).state.text).toBe(`${name} 2 3`);
    }
    expect((await db.books.upgrade()).failed).toEqual([]);
    await stop();
  },
);

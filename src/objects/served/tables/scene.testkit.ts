/** An object with a table on one simulated node, whose methods run the functions that a test passes. */
import { servedKey } from "../../../api/objects/served.ts";
import {
  bytes,
  map,
  served,
  type ServedOptions,
  table,
  type Table,
  type TableEntry,
} from "../../../entries/client.ts";
import { simulate, type Simulation } from "../../../entries/testing.ts";

export interface Post {
  author?: string | null;
  text?: string;
  tags?: string[] | null;
  image?: Uint8Array;
  score?: number | Date;
}

export type Script<R> = (posts: Table<Post>, self: { note: string }) => R;

export const sleep = (delay: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delay));
export const scripts: Script<unknown>[] = [];

export class Scripted {
  note = "";
  declare posts: Table<Post>;
  write(script: number): unknown {
    return scripts[script]!(this.posts, this);
  }
  read(script: number): unknown {
    return this.write(script);
  }
  async *stream(script: number): AsyncGenerator {
    yield await this.write(script);
  }
  async *readStream(script: number): AsyncGenerator {
    yield await this.write(script);
  }
}

export const blogWith = (posts: () => unknown) =>
  class Blog extends Scripted {
    override posts = posts() as Table<Post>;
  };

export const indexed = (): Table<Post> => table<Post>({ by: ["author", "tags", "score"] });

const keyspacesOf = (Class: typeof Scripted, options: ServedOptions<Scripted> = {}) => ({
  blogs: served(Class, { shards: 1, readOnly: ["read", "readStream"], maxResultBytes: 2 ** 22, ...options }),
});

export interface Scene extends Simulation<ReturnType<typeof keyspacesOf>> {
  readonly errors: unknown[];
  write<R>(script: Script<R>): Promise<Awaited<R>>;
  read<R>(script: Script<R>): Promise<Awaited<R>>;
  /** Replaces the server. */
  deploy(Class: typeof Scripted, options?: ServedOptions<Scripted>): Promise<void>;
  /** The number of fields of the object's hash. */
  fields(): Promise<number>;
}

export const play =
  (
    story: (scene: Scene) => Promise<void>,
    posts: () => unknown = indexed,
    options: ServedOptions<Scripted> = {},
  ) =>
  (): Promise<void> =>
    simulate(
      { keyspaces: keyspacesOf(blogWith(posts), options), nodes: 1, seed: 1, faults: [] },
      async (sim) => {
        const errors: unknown[] = [];
        const onError = (error: unknown): number => errors.push(error);
        let server = await sim.db.blogs.serve({ onError });
        const { call } = sim.db.blogs.get("blog");
        const raw = await sim.connect({
          keyspaces: {
            blogs: map({ codec: bytes(), shards: 1, ...(options.limits && { limits: options.limits }) }),
          },
        });
        await story({
          ...sim,
          errors,
          write: (script) => call.write(scripts.push(script) - 1) as never,
          read: (script) => call.read(scripts.push(script) - 1) as never,
          async deploy(Class, later) {
            await server.close();
            server = await (
              await sim.connect({ keyspaces: keyspacesOf(Class, later) })
            ).blogs.serve({ onError });
          },
          fields: () => raw.blogs.size(servedKey("blog")),
        });
      },
    );

export const textsOf = (entries: readonly TableEntry<Post>[]): unknown[] =>
  entries.map(({ value }) => value.text);

export const fill =
  (
    count: number,
    post: (at: number) => Post = (at) => ({ author: `u${at % 3}`, text: String(at) }),
  ): Script<void> =>
  (posts) => {
    for (let at = 0; at < count; at++) posts.add(post(at));
  };

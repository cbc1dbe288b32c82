/** A chat room on one simulated node, for the tests of reads, keys, followers and streams. */
import { onTestFinished, vi } from "vitest";
import { KvorumError } from "../../core/errors.ts";
import {
  context,
  type ObjectServer,
  type ObjectServerOptions,
  served,
  servedContext,
} from "../../entries/client.ts";
import { simulate, type SimulatedProcess, type Simulation } from "../../entries/testing.ts";
import { Commits } from "./storage/commits.ts";

const sleep = (delay: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delay));

/** What the methods have done outside their object. */
export const events: unknown[] = [];

export class Room {
  lines: { text: string; tokens?: string[] }[] = [];
  bytes = new Uint8Array(1);

  say(text: string): number {
    events.push(text);
    if (text === "rude") throw new Error("not here");
    return this.lines.push({ text: (context().caller?.id ?? "") + text });
  }
  async saySlowly(text: string, delay: number): Promise<void> {
    this.say(text);
    await sleep(delay);
  }
  sayByPromise(text: string): Promise<void> {
    return this.saySlowly(text, 1500);
  }
  erase(): void {
    servedContext().erase();
  }
  texts(): string[] {
    return this.lines.map(({ text }) => text);
  }
  all(): unknown[] {
    return [this.lines, this.bytes[0]];
  }
  async textsAfter(delay: number): Promise<string[]> {
    await sleep(delay);
    return this.texts();
  }
  firstLength(): number {
    return this.lines[0]!.text.length;
  }
  sneak(): void {
    this.lines.push({ text: "unseen" });
  }
  async *answer(tokens: string[], delay: number): AsyncGenerator<string, string> {
    const { bytes } = this;
    const line = { text: "", tokens: [] as string[] };
    this.lines.push(line);
    for (const token of tokens) {
      await sleep(delay);
      if (token === "!") throw new Error("the model failed");
      line.text += token;
      line.tokens.push(token);
      bytes[0]!++;
      yield token;
    }
    return line.text;
  }
  async *count(): AsyncGenerator<number> {
    const { signal, send, db, timers } = servedContext();
    send(db.rooms, "log").say("begun");
    try {
      for (let at = 0; ; at++) yield (events[0] = at);
    } finally {
      timers.set("say", { after: 1, args: [`aborted: ${signal.aborted}`] });
    }
  }
  async *history(): AsyncGenerator<string> {
    for (const { text } of this.lines) yield sleep(100).then(() => text);
  }
}

const keyspaces = {
  rooms: served(Room, {
    shards: 1,
    readOnly: ["texts", "all", "textsAfter", "firstLength", "sneak", "history"],
  }),
};

export interface Scene extends Simulation<typeof keyspaces> {
  serve(options?: ObjectServerOptions<[]>): Promise<SimulatedProcess<ObjectServer>>;
}

export const play = (story: (scene: Scene) => Promise<void>) => (): Promise<void> =>
  simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, (sim) => {
    let servers = 0;
    events.length = 0;
    return story({
      ...sim,
      async serve(options) {
        const server = sim.spawn(`server ${++servers}`, (db) => db.rooms.serve(options));
        await server.ready();
        return server;
      },
    });
  });

export const codeOf = (call: Promise<unknown>): Promise<unknown> =>
  call.catch(({ code }: { code: unknown }) => code);

/** The next commit stores nothing, and fails after a while. */
export function refuseNextCommit(): void {
  const spy = vi
    .spyOn(Commits.prototype, "commit")
    .mockImplementationOnce(
      (_hash, _change, done) => void setTimeout(() => done(new KvorumError("too-large")), 300),
    );
  onTestFinished(() => spy.mockRestore());
}

/** Each write that tracking cannot be sure to see fails its call. */
import { afterEach, expect, test, vi } from "vitest";
import { replicated, served } from "../../../entries/client.ts";
import { simulate } from "../../../entries/testing.ts";
import { type ClassOptions, Definition } from "../../classes/definition.ts";
import { ObjectState } from "../../classes/object-state.ts";
import { callContext } from "../calls/call-context.ts";

type User = { score: number };
type Script = (self: Board) => unknown;
let script: Script;

class Board {
  users: User[] = [];
  scores = new Map([["ada", 0]]);
  bytes = new Uint8Array(1);
  day = new Date(0);
  calls = 0;

  run(): void {
    this.calls++;
    script(this);
  }
}

/** Returns what makes a call, and tells its error. */
function board(options: ClassOptions<Board> = {}): (body: Script) => string | null {
  const state = ObjectState.create(new Definition(Board, options, { replicated: false }), "board");
  return (body) => {
    script = body;
    const before = state.snapshot();
    const applied = state.apply("run", "[]", callContext("board", 0, 1));
    expect(state.snapshot() === before).toBe(!applied.ok);
    return applied.ok ? null : applied.error.message;
  };
}

const nativeSet = (map: Map<string, number>, key: string): unknown => Map.prototype.set.call(map, key, 1);

afterEach(() => void vi.unstubAllEnvs());

test("in production, comparing large typed arrays is spread over calls, and still finds a write", () => {
  const call = board({ guard: false });
  let bytes!: Uint8Array;
  call((self) => (self.bytes = new Uint8Array(2 ** 18)));
  call((self) => void (bytes = self.bytes));
  const errors = Array.from({ length: 12 }, (_, at) => call(() => at === 0 && bytes.fill(1)));
  expect(errors.filter((error) => error !== null)).toEqual([
    expect.stringContaining("this.bytes would be lost"),
  ]);
  expect(errors[0]).toBeNull();
});

test.each<[string, (kept: Board) => unknown]>([
  ["this.bytes", ({ bytes }) => bytes.fill(1)],
  ["this.scores.ada", ({ scores }) => nativeSet(scores, "ada")],
  ["this.day", ({ day }) => Date.prototype.setTime.call(day, 1)],
])("a write to %s through a reference from an earlier call fails, and is taken back", (path, write) => {
  const call = board();
  let kept!: Board;
  call((self) => (kept = { ...self, run: () => undefined }));
  expect(call(() => write(kept))).toContain(`${path} would be lost`);
  // Between calls, it fails the next one.
  write(kept);
  expect(call((self) => [self.bytes, self.scores, self.day])).toContain(`${path} would be lost`);
  // A call that throws leaves nothing for the next.
  call(() => (write(kept), JSON.parse("")));
  expect(call(() => undefined)).toBeNull();
  expect([kept.bytes[0], kept.scores.get("ada"), kept.day.getTime()]).toEqual([0, 0, 0]);
});

test("Map.prototype.set on a small map fails if that write could be missed in a large map", () => {
  const call = board();
  expect(call(({ scores }) => scores.has("bob") || nativeSet(scores, "ada"))).toContain("this.scores.ada");
  expect(call((self) => nativeSet(self.scores, "ada"))).toBeNull();
});

test.each([
  [{}, false],
  [{ NODE_ENV: "production", npm_lifecycle_event: "dev" }, false],
  [{ NODE_ENV: "staging" }, false],
  [{ npm_lifecycle_event: "start" }, false],
  [{ NODE_ENV: "development" }, true],
  [{ NODE_ENV: "test" }, true],
  [{ npm_lifecycle_event: "dev" }, true],
  [{ npm_lifecycle_event: "test:unit" }, true],
  [{ NODE_TEST_CONTEXT: "child-v8" }, true],
])(
  "with the environment %j, native writes are audited: %s",
  (variables: Record<string, string>, isAudited) => {
    for (const name of ["NODE_ENV", "npm_lifecycle_event", "NODE_TEST_CONTEXT"])
      vi.stubEnv(name, variables[name]);
    const fails = (call: ReturnType<typeof board>): boolean => {
      let kept!: Board["scores"];
      call((self) => (kept = self.scores));
      return call(() => nativeSet(kept, "ada")) !== null;
    };
    expect([fails(board()), fails(board({ guard: false }))]).toEqual([isAudited, false]);
  },
);

test("both kinds of class refuse a write to an original, and that harms neither copies nor the next call", () => {
  let latest: User;
  class Table {
    users: User[] = [];
    calls = 0;

    add(): void {
      this.users.push((latest = { score: 0 }));
    }
    win(): void {
      this.calls++;
      latest.score = 1;
    }
    count(): void {
      this.calls++;
    }
  }
  const keyspaces = { copies: replicated(Table, { shards: 1 }), owned: served(Table, { shards: 1 }) };
  vi.stubEnv("NODE_ENV", "production");
  return simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async ({ db, connect }) => {
    await db.owned.serve();
    const copy = await db.copies.open("table");
    for (const { call } of [db.owned.get("table"), copy]) {
      await call.add();
      await expect(call.win()).rejects.toThrow(/this.users.0(.score)? would be lost/);
      await call.count();
    }
    const other = await (await connect()).copies.open("table");
    expect([copy.state.calls, other.state.calls]).toEqual([1, 1]);
  });
});

test("a write through a closure that a trial run of a replicated call has left fails with its path", () => {
  class Table {
    users: User[] = [];
    winners: (() => void)[] = [];

    add(count: number): void {
      for (let at = 0; at < count; at++) {
        const user = { score: 0 };
        this.users.push(user);
        this.winners.push(() => void user.score++);
      }
    }
    win(at: number): void {
      this.winners[at]!();
    }
    clear(): void {
      this.users = [];
    }
  }
  const keyspaces = { tables: replicated(Table, { shards: 1, transient: ["winners"] }) };
  return simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async ({ db }) => {
    const { call } = await db.tables.open("table");
    await call.add(1000);
    await expect(call.win(500)).rejects.toThrow("this.users.500.score would be lost");
    await call.clear();
    await call.win(500);
  });
});

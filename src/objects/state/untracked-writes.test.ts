/**
 * In production, writes that no proxy traps are stored or refused: native ones, and those through what a transient
 * field holds.
 */
import { describe, expect, test } from "vitest";
import { Definition } from "../classes/definition.ts";
import { type Applied, ObjectState } from "../classes/object-state.ts";
import { plainCopy } from "../classes/plain-copy.ts";
import { withOldRules } from "./values/old-data/old-calls.ts";
import { callContext } from "./calls/call-context.ts";

type User = { score: number };
type Scores = Map<number, number>;
type Script = (self: Board) => unknown;
let script: Script;

const SETTINGS = { guest: { score: 0 } };

class Board {
  scores: Scores = new Map();
  users: User[] = [];
  files = [Buffer.of(1)];
  helper = { users: this.users, settings: SETTINGS };
  index = new Map<unknown, User>();
  kept: unknown = null;
  append = this.users.push.bind(this.users);
  forget = (): boolean => delete (this as Partial<Board>).users;

  rare(): unknown {
    return script(this);
  }

  run(): unknown {
    return script(this);
  }
}

function board(): {
  state: ObjectState<Board>;
  call: (body: Script, method?: string) => Applied;
  stored: () => Board;
} {
  const transient = ["helper", "index", "kept", "append", "forget"];
  const definition = new Definition(Board, { transient, guard: false }, { replicated: false });
  const [snapshot, patches] = [ObjectState.create(definition, "board").snapshot(), [] as string[]];
  const restore = (): ObjectState<Board> => ObjectState.restore(definition, "board", snapshot, patches);
  const state = restore();
  return {
    state,
    call(body, method = "run") {
      script = (self) => void body(self);
      const applied = state.apply(method, "[]", callContext("board", 0, 1));
      if (applied.ok && applied.patch !== null) patches.push(applied.patch);
      return applied.ok ? { ...applied, undo: () => (patches.pop(), applied.undo()) } : applied;
    },
    stored: () => plainCopy(restore().view) as unknown as Board,
  };
}

describe("a write to a large map through Map.prototype.set", () => {
  const set = (map: Scores, key: number, value: number): unknown => Map.prototype.set.call(map, key, value);

  function largeBoard(): ReturnType<typeof board> {
    const large = board();
    large.call((self) => (self.scores = new Map(Array.from({ length: 1000 }, (_, key) => [key, 0]))));
    for (let count = 0; count < 20; count++) large.call((self) => self.scores.get(count));
    return large;
  }

  test.each<Script>([
    (self) => set(self.scores, 0, 1),
    (self) => self.scores.has(5) && set(self.scores, 0, 1),
    ({ scores }) => set(scores, 0, scores.get(0)! + 1),
    ({ scores }) => set(scores, scores.keys().next().value!, 1),
    ({ scores }) => scores.forEach((_, key) => key === 0 && set(scores, key, 1)),
  ])("is stored with its call, and taken back if that fails: %s", (write) => {
    const [good, bad] = [largeBoard(), largeBoard()];
    good.call(write);
    bad.call((self) => (write(self), JSON.parse("")));
    bad.call((self) => self.scores.set(1, self.scores.get(0)!));
    expect([good.stored().scores.get(0), bad.stored().scores.get(1)]).toEqual([1, 0]);
  });

  test("is found without changing the built-in function", () => {
    largeBoard().call((self) => set(self.scores, 0, 1));
    expect(Reflect.ownKeys(Map.prototype.set)).toEqual(["length", "name"]);
  });

  test("is found in a method's first call, even if the call names only other keys", () => {
    const { call, stored } = largeBoard();
    call(({ scores }) => scores.has(5) && set(scores, 0, 1), "rare");
    expect(stored().scores.get(0)).toBe(1);
  });

  test("is found by a later periodic comparison if its own call misses it", () => {
    const { call, stored } = largeBoard();
    call(({ scores }) => scores.has(5) && set(scores, 0, 1));
    for (let count = 0; count < 32; count++) call((self) => self.scores.size);
    expect(stored().scores.get(0)).toBe(1);
  });
});

describe("a transient field", () => {
  test("leads to the stored copy of an object that a call or the constructor has put there", () => {
    const { call, stored } = board();
    call((self) => {
      const user = { score: 0 };
      self.helper.users.push(user);
      self.index.set("ada", user).set(user, user);
      self.kept = new Set([user]);
    });
    call((self) => self.users[0]!.score++);
    call((self) => self.index.get("ada")!.score++);
    call((self) => self.index.get(self.users[0])!.score++);
    call((self) => (self.kept as Set<User>).forEach((user) => user.score++));
    expect(stored().users).toEqual([{ score: 4 }]);
  });

  test("is searched only where a large map was used, also when a call is taken back", () => {
    const { call, stored } = board();
    let searches = 0;
    const bystander = new Proxy({ score: 0 }, { ownKeys: () => (searches++, []) });
    const add = (key: number): Applied =>
      call((self) => self.users.push(self.index.set(key, { score: 0 }).get(key)!));
    call((self) => self.index.set("bystander", bystander));
    for (let key = 0; key < 70; key++) add(key);
    searches = 0;
    add(70);
    const applied = add(71);
    if (applied.ok) applied.undo();
    call((self) => [self.index.get(70)!.score++, self.index.get(71)!.score++]);
    expect([searches, stored().users.slice(70)]).toEqual([0, [{ score: 1 }]]);
  });

  test.each([false, true])(
    "follows an object that a later call stores from another field (searched before: %s)",
    (isSearched) => {
      const { call, stored } = board();
      call((self) => {
        for (let key = 0; key < 70; key++) self.index.set(key, (self.kept = { score: 0 }));
        if (isSearched) self.files = [];
      });
      call((self) => self.users.push(self.kept as User));
      call((self) => self.index.get(69)!.score++);
      expect(stored().users).toEqual([{ score: 1 }]);
    },
  );

  test("points to the original object again when the call is undone", () => {
    const { call } = board();
    const applied = call((self) => self.users.push((self.kept = { score: 0 })));
    if (applied.ok) applied.undo();
    expect(call((self) => (self.kept as User).score++)).toMatchObject({ ok: true, patch: null });
  });

  test("does not modify a shared value that belongs to a module", () => {
    const { guest } = SETTINGS;
    board().call((self) => self.users.push(self.helper.settings.guest));
    expect(SETTINGS.guest).toBe(guest);
  });

  test("writes to the state through a view of a typed array", () => {
    const { call, stored } = board();
    call((self) => (self.kept = new DataView(self.files[0]!.buffer)));
    call((self) => (self.kept as DataView).setUint8(0, 7));
    expect(stored().files).toEqual([Buffer.of(7)]);
  });

  test.each([0, 99, 199])("fails a write to original %i of the 200 in a closure", (at) => {
    const { call } = board();
    const users = Array.from({ length: 200 }, () => ({ score: 0 }));
    for (const some of [users.slice(0, 100), users.slice(100)])
      call((self) => [self.users.push(...some), (self.kept = () => users[at]!.score++)]);
    expect(call((self) => (self.kept as () => void)())).toMatchObject({ error: { code: "bad-request" } });
  });

  test("compares a bounded number of original objects, and the same ones after an undo", () => {
    const { call } = board();
    const compared = new Set<number>();
    const users = Array.from(
      { length: 900 },
      (_, at) => new Proxy({ score: 0 }, { ownKeys: () => (compared.add(at), ["score"]) }),
    );
    const add = (from: number): Applied =>
      call((self) => [self.append, self.users.push(...users.slice(from, from + 300))]);
    const watched = (): number[] => (compared.clear(), call((self) => self.append), [...compared]);
    add(0);
    const { length } = watched();
    add(300);
    const before = watched();
    expect([before.length, before[0], before.at(-1)]).toEqual([length, 0, 599]);
    const applied = add(600);
    if (applied.ok) applied.undo();
    expect(watched()).toEqual(before);
  });

  test("fails a read-only method that writes to an original in a closure", async () => {
    const { state } = board();
    const read = (body: Script): Promise<Applied> => (
      (script = body),
      state.readAsync("run", "[]", callContext("board", 0, 1))
    );
    expect(await read((self) => self.append({ score: 0 }))).toMatchObject({ error: { code: "bad-request" } });
    expect(await read((self) => self.append())).toMatchObject({ ok: true });
  });

  test("stores a write to the first of 100 typed arrays in a closure", () => {
    const { call, stored } = board();
    call((self) => (self.files = Array.from({ length: 100 }, () => Buffer.of(0))));
    call((self) => {
      const files = [...self.files];
      self.kept = () => files[0]!.fill(7);
    });
    call((self) => (self.kept as () => void)());
    expect(stored().files[0]).toEqual(Buffer.of(7));
  });

  test("fails a call whose write goes to an original in a closure", () => {
    const { call } = board();
    const user = { score: 0 };
    call((self) => [self.users.push(user), (self.kept = () => user.score++)]);
    const writes: Script[] = [(self) => (self.kept as () => void)(), (self) => self.append({ score: 0 })];
    for (const write of writes) expect(call(write)).toMatchObject({ error: { code: "bad-request" } });
    expect(call((self) => self.forget())).toMatchObject({ error: { name: "TypeError" } });
  });
});

test("a call of release 0.3.0 sees a stored Buffer as a Uint8Array, which it can change and move", () => {
  const { call, stored } = board();
  const applied = withOldRules("calls", () =>
    call(({ files }) => {
      files[0]!.slice().fill(9);
      files[0]![0] = Number(String(files[0])) + 1;
      files.push(files[0]!);
    }),
  );
  expect(applied).toMatchObject({ patch: expect.stringContaining('",[],[') });
  expect(stored().files).toEqual([Buffer.of(2), Buffer.of(2)]);
});

/** Stories of scripts on volumes that are all full. */
import { expect, test } from "vitest";
import { PEER_VERSION } from "../../../core/world.ts";
import { Story } from "../../../sim/stories.testkit.ts";

const MIB = 1024 * 1024;
const NAMES = ["n1", "n2", "n3"];
const REFUSED = /^DISKFULL .*It was not done/;

function filled(prepare: (story: Story) => void, freeMebibytes = 20, drainWhenFull = true): Story {
  const story = new Story({
    defaultShards: 1,
    peerVersion: PEER_VERSION,
    disk: { capacity: 100 * MIB },
    limits: { drainWhenFull },
  });
  prepare(story);
  story.pass(3000);
  for (const { disk } of NAMES.map((name) => story.host(name)))
    disk.setCapacity(disk.used() + freeMebibytes * MIB);
  story.pass(2500);
  return story;
}

/** `Story.ask` splits at spaces. */
const script = (source: string, ...args: readonly string[]): string =>
  `eval ${source.replaceAll(" ", "\n")} 0 ${args.join(" ")}`.trim();

test.each(["raft", "primary", "chain", "active"] as const)(
  "in %s, any node runs scripts that read or delete, and refuses those that begin by adding",
  (replication) => {
    const story = filled((each) => {
      each.createKeyspace({ name: "p", replication });
      for (const name of NAMES) each.do(name, `set p:${name} x`);
    });
    const leader = story.leaderOf("p:n1");
    for (const name of NAMES) {
      const run = (source: string): unknown => story.do(name, `eval ${source} 1 p:${name}`);
      expect(run("return(redis.call('get',KEYS[1]))")).toBe("x");
      expect(run("redis.pcall('append',KEYS[1],'more')")).toMatch(REFUSED);
      expect(run("return(redis.call('getdel',KEYS[1]))")).toBe("x");
    }
    for (let second = 0; second < 10; second++) {
      story.pass(1000);
      expect(story.leaderOf("p:n1").name).toBe(leader.name);
    }
  },
);

test("scripts that delete first and then add are stopped, while a worker still empties its queue", () => {
  const JOBS = 300;
  const story = filled((each) =>
    each.answers(
      Array.from({ length: JOBS }, (_, i) => [
        each.ask("n1", `hset job${i} data ${"x".repeat(6000)}`),
        each.ask("n1", `lpush wait job${i}`),
      ]).flat(),
    ),
  );
  const add = script("redis.call('del','none') return redis.call('setrange',ARGV[1],ARGV[2],'x')");
  for (const size of [100_000, 3000]) {
    const answers = story.answers(
      Array.from({ length: 50 }, (_, i) => story.ask("n2", `${add} k${size}-${i} ${size}`)),
    );
    expect(answers.at(-1)).toMatch(REFUSED);
    expect(answers.filter((answer) => answer === size + 1).length * size).toBeLessThan(MIB);
  }
  // In all, the locks are larger than the allowance.
  const take = script(
    "local id=redis.call('rpoplpush','wait','active') redis.call('setrange','lock'..id,4000,'x') return id",
  );
  const finish = script(
    "redis.call('del',ARGV[1],'lock'..ARGV[1]) redis.call('incr','done') return redis.call('lrem','active',1,ARGV[1])",
  );
  for (let i = 0; i < JOBS; i++) {
    expect(story.do("n3", take)).toBe(`job${i}`);
    expect(story.do("n3", `${finish} job${i}`)).toBe(1);
  }
});

test("by default, scripts are refused at once, and so is any other write that may hand out a job", () => {
  const story = filled((each) => each.do("n1", "rpush list a b c"), 20, false);
  for (const command of [
    "rpoplpush list other",
    "rename list other",
    script("return redis.call('del','list')"),
    script("return redis.call('llen','list')"),
  ])
    expect(story.do("n1", command)).toMatch(REFUSED);
  expect(story.do("n1", "del list")).toBe(1);
});

test("scripts that were sent together are each judged by what the earlier ones leave", () => {
  const story = filled((each) => each.do("n1", "setrange big 900000 x"));
  const replace = script("redis.call('del','big') return redis.call('setrange',ARGV[1],900000,'x')");
  const answers = story.answers(["a", "b", "c"].map((key) => story.ask("n1", `${replace} ${key}`)));
  expect(answers).toEqual([900_001, expect.stringMatching(REFUSED), expect.stringMatching(REFUSED)]);
});

test("a script cannot keep replacing a large value, which fills the log", () => {
  const story = filled((each) => each.do("n1", "setrange big 100000 x"));
  const replace = script(
    "redis.call('del','big') return redis.call('set','big',ARGV[1])",
    "y".repeat(100_000),
  );
  expect(Array.from({ length: 20 }, () => story.do("n1", replace)).at(-1)).toMatch(REFUSED);
});

test("a script that only reads cannot fill the log with its arguments", () => {
  const story = filled(() => undefined);
  expect(story.do("n1", script("return 1", "y".repeat(100_000)))).toMatch(REFUSED);
});

test("the last of the reserve is for commands and scripts that only read and delete", () => {
  const story = filled((each) => each.do("n1", "rpush list a b c"), 9);
  expect(story.do("n1", "rpoplpush list other")).toMatch(REFUSED);
  expect(story.do("n1", script("redis.call('lpop','list') redis.call('incr','n')"))).toMatch(REFUSED);
  expect(story.do("n1", script("return redis.call('lpop','list')"))).toBe("a");
});

test("moves of a list's elements are answered while they wait behind scripts", () => {
  const story = filled((before) => before.do("n1", "rpush jobs a b c"), 9);
  const { name } = story.leaderOf("jobs");
  const asked = Array.from({ length: 20 }, () => {
    story.pass(1);
    return ["eval return(redis.call('llen',KEYS[1])) 1 jobs", "lmove jobs jobs left right"].map((command) =>
      story.ask(name, command),
    );
  });
  for (const pair of asked) expect(story.answers(pair)).toEqual([3, expect.stringMatching(REFUSED)]);
});

// Playground lesson: "Hinted handoff and read repair"
import type { Lesson, Script, Step } from "./lesson.ts";
import type { Scene } from "./scene.ts";
import { request, task } from "./tasks.ts";
import { listed } from "./words.ts";

export const hintedHandoff: Lesson = {
  id: "hinted-handoff",
  title: "Hinted handoff and read repair",
  question:
    "A replica misses a write, and the node that was to pass it on has crashed. Can a mere read bring the replica up to date?",
  choices: [
    "No, reads never change anything",
    "Yes, any read",
    "Yes, if it also asks a replica that has the write",
  ],
  steps: 6,
  setup: {
    protocol: "quorum",
    nodes: 4,
    replicas: 3,
    r: 2,
    w: 3,
    sloppy: true,
    seed: 1,
    antiEntropy: 60_000,
  },
  script,
};

function* script(scene: Scene): Script {
  const holders = scene.names.filter((node) => scene.replica(node) !== undefined);
  const standIn = scene.names.find((node) => !holders.includes(node))!;
  const [first, absent] = [holders[0]!, holders.at(-1)!];
  const cart = (node: string): string | null => scene.value(node, "cart");
  const writeWithout = (item: string): Pick<Step, "task" | "speed" | "shows"> => {
    const write = request("Ada", first, `SET cart ${item}`);
    return {
      task: task(`Crash ${absent}, and write ${item}`, { type: "crash", node: absent }, write),
      speed: "brisk",
      shows: () => scene.succeeded(write) && cart(standIn) === item,
    };
  };
  yield {
    text: `Ada's cart lives on ${listed(holders)}, and in this lesson a write needs three copies. Crash ${absent}, and send \`SET cart tea\` to ${first} anyway.`,
    ...writeWithout("tea"),
    figure: () => scene.table("Who has the cart", { role: (node) => scene.replica(node)?.role, cart }),
    outcome: () =>
      `The write succeeded. ${standIn} stood in and took the third copy, like a neighbour who accepts a parcel. Such a copy is called a hint.`,
  };
  yield {
    text: `Restart ${absent}, and keep an eye on ${standIn}. Anti-entropy would also find what is missing, so have its \`compare\` messages lost from now on.`,
    task: task(
      `Restart ${absent}`,
      { type: "intercept", label: "compare" },
      { type: "restart", node: absent },
    ),
    speed: "brisk",
    until: () => cart(absent) === "tea" && scene.replica(standIn) === undefined,
    shows: () => scene.sent({ type: "handover", from: standIn, to: absent }).length > 0,
    outcome: () =>
      `${standIn} delivered \`${cart(absent)}\`, waited for the receipts, and deleted its own copy. That is hinted handoff.`,
  };
  yield {
    text: `Once more: crash ${absent}, and send \`SET cart coffee\` to ${first}.`,
    ...writeWithout("coffee"),
    outcome: () => `${standIn} is keeping \`${cart(standIn)}\` for ${absent}.`,
  };
  yield {
    text: `This time the neighbour is out. Crash ${standIn}, and restart ${absent}.`,
    task: task(
      `Crash ${standIn}, restart ${absent}`,
      { type: "crash", node: standIn },
      { type: "restart", node: absent },
    ),
    speed: "brisk",
    until: () => scene.node(absent).state === "up" && cart(absent) !== null,
    shows: () => cart(absent) === "tea",
    outcome: () => `${absent} is back with \`${cart(absent)}\`, and has no idea that it is behind.`,
  };
  const alone = request("Bob", absent, "GET cart", { quorum: 1 });
  yield {
    text: `A read can choose how many replicas to consult, a number called R. Send \`GET cart\` to ${absent} with R = 1.`,
    task: task("Read from one replica", alone),
    speed: "slow",
    shows: () => scene.result(alone) === "tea",
    outcome: () => `\`${scene.result(alone)}\`, in ${scene.elapsed} ms: quick, and out of date.`,
  };
  const both = request("Bob", absent, "GET cart", { quorum: 2 });
  yield {
    text: `Send \`GET cart\` to ${absent} again, now with R = 2, and watch what ${absent} has stored.`,
    task: task("Read from two replicas", both),
    possible: () => cart(absent) === "tea",
    speed: "slow",
    shows: () => cart(absent) === "coffee",
    outcome: () =>
      `\`${scene.result(both)}\`, in ${scene.elapsed} ms. The two copies differed, so ${absent} stored the newer one before it answered. That is read repair.`,
  };
  return {
    answer: 2,
    explanation: `The first read had nothing to compare with, and returned \`${scene.result(alone)}\`. The second found \`${scene.result(both)}\` at another replica, and repaired ${absent} on the way. Hints cover short absences, and read repair covers the keys that people read. Anti-entropy, which you kept out of the way, covers the rest.`,
    inPractice:
      "You may know the rule that reads see every acknowledged write if R + W > N. Here 1 + 3 > 3, and Bob still got tea, because one of the three copies was at a stand-in. If you rely on that rule, create the `quorum` keyspace with `--strict`: it refuses such writes.",
    tryNext: `Write a third value, and then restart ${standIn}. Does its old hint overwrite the newer cart?`,
  };
}

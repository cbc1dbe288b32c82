// Playground lesson: "A dirty read in a chain"
import type { Lesson, Script } from "./lesson.ts";
import type { Scene } from "./scene.ts";
import { request, task } from "./tasks.ts";

export const dirtyRead: Lesson = {
  id: "dirty-read",
  title: "A dirty read in a chain",
  question:
    "A new value is halfway down a chain of replicas. You read from the head, which has it already. What do you get?",
  choices: ["The new value", "The old value", "No answer until the write has finished"],
  steps: 6,
  setup: { protocol: "chain", nodes: 3, seed: 1, leases: true },
  script,
};

function* script(scene: Scene): Script {
  const [head = "n1", middle = "n2", tail = "n3"] = scene.replica("n1")?.members ?? [];
  const unfinished = (node: string): string | undefined =>
    scene.replica(node)?.log.findLast(({ committed }) => !committed)?.text;
  const questions = (): number => scene.sent({ type: "question", from: head, to: tail }).length;
  yield {
    text: `Writes enter at the head, ${head}, and pass through ${middle} to the tail, ${tail}. Send \`SET light red\` to ${head}.`,
    task: task("Write red", request("Ada", head, "SET light red")),
    figure: () =>
      scene.table("The light at each node", {
        committed: (node) => scene.value(node, "light"),
        "not yet committed": unfinished,
      }),
    speed: "slow",
    outcome: () =>
      `That took ${scene.elapsed} ms. A write is committed when it reaches the tail, because by then every replica has it.`,
  };
  const clean = request("Bob", head, "GET light");
  yield {
    text: `Any replica may answer reads. Send \`GET light\` to ${head}.`,
    task: task("Read at the head", clean),
    speed: "slow",
    shows: () => questions() === 0,
    outcome: () =>
      `\`${scene.result(clean)}\`, in ${scene.elapsed} ms. The key was clean, with no write under way, so ${head} did not have to ask anyone.`,
  };
  const cleanTook = scene.elapsed;
  const green = request("Ada", head, "SET light green");
  yield {
    text: `Now catch a write halfway. Cut the link from ${middle} to ${tail}, and send \`SET light green\` to ${head}.`,
    task: task("Cut the link, and write green", { type: "cut", from: middle, to: tail }, green),
    speed: "slow",
    until: () => unfinished(middle) !== undefined,
    outcome: () =>
      `${head} and ${middle} know of both colours, and cannot tell whether green has reached the tail. For them, the key is dirty.`,
  };
  const dirty = request("Bob", head, "GET light");
  yield {
    text: `Send \`GET light\` to ${head} again, and watch what it does before it answers.`,
    task: task("Read the dirty key", dirty),
    possible: () => !scene.hasEnded(green),
    speed: "slow",
    shows: () => scene.result(dirty) === "red" && questions() > 0,
    outcome: () =>
      `\`${scene.result(dirty)}\`, in ${scene.elapsed} ms. ${head} asked the tail how far the log is committed, and answered with that version.`,
  };
  const dirtyTook = scene.elapsed;
  yield {
    text: "Ada is still waiting. Heal the network, so that her write can finish.",
    task: task("Heal the network", { type: "heal" }),
    until: () => scene.hasEnded(green) && scene.allHold("light", "green"),
    outcome: () => "Green has reached the tail, and the news has travelled back. The key is clean again.",
  };
  const last = request("Bob", head, "GET light");
  yield {
    text: `Send \`GET light\` to ${head} one last time.`,
    task: task("Read again", last),
    speed: "slow",
    shows: () => scene.result(last) === "green" && questions() === 0,
    outcome: () => `\`${scene.result(last)}\`, in ${scene.elapsed} ms, and the tail was not asked.`,
  };
  return {
    answer: 1,
    explanation: `Had the head answered green, Bob could have asked the tail next and got red, as if time ran backwards. Simply answering red would be no safer: for all the head knew, the tail was already showing green. Only the tail knows, so a dirty read costs a round trip to it: ${dirtyTook} ms here, against ${cleanTook} ms for a clean one.`,
    inPractice:
      "In a `chain` keyspace every replica serves reads that are never stale, so it suits data that is read far more often than written. Writes pay for that: each visits every replica, and one slow link delays them all. This cluster trusts its clocks (`raft.lease`). By default, a read also checks with the system group that the chain has not changed.",
    tryNext: `Go back to step 5 and crash ${tail} instead. Which node becomes the tail, and what happens to green?`,
  };
}

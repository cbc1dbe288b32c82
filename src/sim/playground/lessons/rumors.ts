// Playground lesson: "Rumors die out"
import type { Lesson, Script } from "./lesson.ts";
import type { Scene } from "./scene.ts";
import { request, task } from "./tasks.ts";
import { counted, listed } from "./words.ts";

export const rumors: Lesson = {
  id: "rumors",
  title: "Rumors die out",
  question:
    "Each node passes news to random peers, and stops when it meets one that already knows. If no message is lost, does everyone hear it?",
  choices: ["Not always: the rumor can die first", "Yes, sooner or later"],
  steps: 3,
  setup: { protocol: "gossip", nodes: 7, seed: 1, fanout: 1, rumorRounds: 1, antiEntropy: 3000, latency: 5 },
  script,
};

function* script(scene: Scene): Script {
  let news = 0;
  const knows = (node: string): boolean => scene.value(node, "news") === String(news);
  const spreads = (node: string): boolean => Number(scene.replica(node)?.facts["hot rumors"] ?? 0) > 0;
  const unaware = (): readonly string[] => scene.names.filter((node) => !knows(node));
  const stateOf = (node: string): string => {
    if (spreads(node)) return "spreading it";
    return knows(node) ? "knows, and keeps quiet" : "has not heard";
  };
  do {
    const write = request("Ada", "n1", `SET news ${++news}`);
    const opening =
      news === 1
        ? "These seven nodes have no leader. In each round, a node with fresh news tells one peer, picked at random. Start a rumor"
        : "That rumor reached everyone. Was it bound to, or was it lucky? Start another";
    yield {
      text: `${opening}: send \`${write.command}\` to n1.`,
      again: news > 1,
      task: task("Start a rumor", write),
      figure: () =>
        scene.table("Who has heard the rumor", { news: (node) => scene.value(node, "news"), state: stateOf }),
      speed: "slow",
      until: () =>
        scene.hasEnded(write) &&
        scene.sent({ type: "rumors" }).length > 0 &&
        !scene.names.some(spreads) &&
        scene.flying({ type: "rumors" }).length === 0,
      outcome: () =>
        `After ${counted(scene.sent({ type: "rumors" }).length, "telling")} in ${scene.elapsed} ms, every node that knows has lost interest. Nobody told ${listed(unaware())}.`,
    };
  } while (unaware().length === 0);
  const rumorMs = scene.elapsed;
  const missed = unaware();
  const outsider = missed[0]!;
  const stale = request("Bob", outsider, "GET news");
  yield {
    text: `Does ${outsider} suspect that it has missed something? Send it \`GET news\`.`,
    task: task(`Read at ${outsider}`, stale),
    possible: () => !knows(outsider),
    speed: "slow",
    shows: () => scene.result(stale) !== String(news),
    outcome: () =>
      `It answers \`${scene.result(stale)}\` without hesitation. A node cannot miss what it has never heard of.`,
  };
  yield {
    text: "There is a second mechanism, called anti-entropy. Every few seconds, news or no news, each node compares all its data with a random peer. Watch for `compare`.",
    speed: "fast",
    until: () => unaware().length === 0,
    shows: () => scene.sent({ type: "rumors" }).length === 0,
    outcome: () =>
      `${scene.elapsed} ms and ${counted(scene.sent({ type: "compare" }).length, "comparison")} later, all seven know. The rumor was never told again.`,
  };
  return {
    answer: 0,
    explanation: `The more nodes know a rumor, the likelier a teller is to pick one of them and give up. This one missed ${missed.length} of ${scene.names.length} nodes on a perfect network. More persistent tellers would miss fewer, but waste more messages. Anti-entropy has to wait for its next round, which may be seconds away, but it never stops, so it finds whoever is left. Here it took ${scene.elapsed} ms, and the rumor ${rumorMs} ms. Rumors give you speed, and anti-entropy gives you certainty.`,
    inPractice:
      "`gossip` keyspaces use both. This lesson made rumors easy to discourage: normally a node tells two peers per round, and gives up after two wasted rounds. Expect a write to reach the other replicas within milliseconds, but allow for seconds.",
    tryNext:
      "Isolate a node, send `INCR views` both to it and to another node, and heal the network. Is either increment lost?",
  };
}

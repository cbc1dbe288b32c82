// Playground lesson: "The answer before the question"
import type { RequestAction } from "../history.ts";
import type { Lesson, Script, Step } from "./lesson.ts";
import type { Scene } from "./scene.ts";
import { request, task } from "./tasks.ts";

export const deliveryOrder: Lesson = {
  id: "delivery-order",
  title: "The answer before the question",
  question:
    "In causal order, nobody hears an answer before its question. Does everyone then hear all messages in the same order?",
  choices: ["Yes", "Yes, unless a message is lost", "No, unrelated messages can come in either order"],
  steps: 7,
  setup: { protocol: "raft", nodes: 3, seed: 1, channels: ["chat", "causal:chat", "total:chat"] },
  script,
};

const heard = (scene: Scene, node: string, channel: string): readonly string[] =>
  scene
    .node(node)
    .delivered.filter((each) => each.channel === channel)
    .map(({ text }) => text);

function* script(scene: Scene): Script {
  let channel = "chat";
  const count = (node: string): number => heard(scene, node, channel).length;
  const lastTwo = (node: string): string =>
    heard(scene, node, channel)
      .slice(-2)
      .map((text) => `\`${text}\``)
      .join(" and then ");
  const ask = (): RequestAction => request("Ada", "n1", `PUBLISH ${channel} lunch?`);
  const answer = (): RequestAction => request("Bob", "n2", `PUBLISH ${channel} yes`);
  const bothAtOnce = (): Pick<Step, "task" | "speed" | "until"> => {
    const expected = count("n1") + 2;
    return {
      task: task(
        "Publish both at once",
        request("Ada", "n1", `PUBLISH ${channel} pizza`),
        request("Bob", "n2", `PUBLISH ${channel} sushi`),
      ),
      speed: "slow",
      until: () => scene.names.every((node) => count(node) === expected),
    };
  };
  yield {
    text: "In the playground, a channel's name chooses a textbook protocol. A subscriber is listening at each node. Slow the link between n1 and n3 by 100 ms, and let Ada ask a question: send `PUBLISH chat lunch?` to n1.",
    task: task("Slow the link, and ask", { type: "slow", from: "n1", to: "n3", delay: 100 }, ask()),
    figure: () =>
      scene.table(`What subscribers of ${channel} have heard`, {
        delivered: (node) => heard(scene, node, channel).join(", "),
        "held back": (node) => scene.node(node).heldBack.join("; "),
      }),
    speed: "slow",
    until: () => count("n2") === 1,
    outcome: () => "Bob, at n2, has heard the question. The copy for n3 is still on its way.",
  };
  yield {
    text: "Bob answers right away. Send `PUBLISH chat yes` to n2.",
    task: task("Answer", answer()),
    until: () => count("n3") === 2,
    shows: () => lastTwo("n3") !== lastTwo("n2"),
    outcome: () =>
      `n3 heard ${lastTwo("n3")}. Best-effort broadcast keeps each sender's messages in order (FIFO), but these came from two senders.`,
  };
  channel = "causal:chat";
  const relayed = { type: "items", from: "n2", to: "n3" };
  yield {
    text: "On a causal channel, each message says what its sender had heard. Ask again: send `PUBLISH causal:chat lunch?` to n1.",
    task: task("Ask on the causal channel", ask()),
    speed: "slow",
    until: () => count("n2") === 1 && scene.isUnderWay(relayed),
    outcome: () =>
      "n2 has the question. This channel is also reliable, so n2 is passing a copy to n3, just in case.",
  };
  yield {
    text: "Make sure that the answer gets there first. Drop n2's copy for n3, and send `PUBLISH causal:chat yes` to n2.",
    task: task("Drop the copy, and answer", ...scene.drops(relayed), answer()),
    speed: "slow",
    until: () => scene.node("n3").heldBack.length > 0 || count("n3") > 0,
    shows: () => count("n3") === 0,
    outcome: () =>
      `The answer has reached n3, but not its subscriber. It sits in the hold-back queue: ${scene.node("n3").heldBack.join("; ")}.`,
  };
  yield {
    text: "Heal the network, and wait for the question to arrive.",
    task: task("Heal the network", { type: "heal" }),
    until: () => count("n3") === 2,
    shows: () => lastTwo("n3") === lastTwo("n2"),
    outcome: () => `The question released the answer, and n3's subscriber heard ${lastTwo("n3")}.`,
  };
  yield {
    text: "They agree that the first suggestion wins, and both speak at once. Send `PUBLISH causal:chat pizza` to n1 and `PUBLISH causal:chat sushi` to n2.",
    ...bothAtOnce(),
    shows: () => lastTwo("n1") !== lastTwo("n2"),
    outcome: () =>
      `Ada heard ${lastTwo("n1")}; Bob heard ${lastTwo("n2")}. They set off for different restaurants.`,
  };
  channel = "total:chat";
  yield {
    text: "In total order, one node, the sequencer, numbers the messages, and each is held back until its turn. Send the same two suggestions to `total:chat`.",
    ...bothAtOnce(),
    shows: () => new Set(scene.names.map(lastTwo)).size === 1,
    outcome: () => `All three heard ${lastTwo("n1")}. Lunch is settled.`,
  };
  return {
    answer: 2,
    explanation:
      "Pizza was not a response to sushi, nor sushi to pizza, so causal order had nothing to say about them. No protocol controls when messages arrive; it can only hold them back. FIFO order waits for the sender's earlier messages, causal order for everything that the sender had heard, and total order for a place in one shared sequence.",
    inPractice:
      "Outside the playground, every channel has total order, whatever its name, as in one Redis. That costs each publisher a round trip to the sequencer, and a node that is cut off cannot publish.",
    tryNext:
      "Isolate one node and publish there, on `chat` and on `total:chat`. Does its own subscriber hear both?",
  };
}

// Playground lesson: "A broken link"
import type { Lesson, Script } from "./lesson.ts";
import type { Scene } from "./scene.ts";
import { request, task } from "./tasks.ts";

export const brokenLink: Lesson = {
  id: "broken-link",
  title: "A broken link",
  topic: "Agreement",
  question:
    "Two neighbours in a chain of replicas cannot reach each other. No node has failed, and the third reaches both. What becomes of writes?",
  choices: [
    "They wait until the link is mended",
    "They go on after a few seconds, without one of the two",
    "Each side takes writes by itself",
  ],
  steps: 4,
  setup: { protocol: "chain", nodes: 3, seed: 1 },
  script,
};

/** Longer than it takes to notice a broken link and to change the view. */
const WRITE_TIMEOUT_MS = 15_000;

function* script(scene: Scene): Script {
  const [head = "n1", middle = "n2", tail = "n3"] = scene.replica("n1")?.members ?? [];
  const members = (): readonly string[] => scene.replica(head)?.members ?? [];
  const view = (node: string): number => scene.replica(node)?.epoch?.number ?? 0;
  const chain = (): string => members().join(" → ");
  const hasWrite = (node: string): boolean => scene.replica(node)?.log.at(-1)?.text === "SET door open";
  const write = request("Ada", head, "SET door open", { timeout: WRITE_TIMEOUT_MS });
  yield {
    text: `A write passes along the chain, ${chain()}. Cut the link between ${middle} and ${tail}, and send \`SET door open\` to ${head}.`,
    task: task("Cut the link, and write", { type: "cut", from: middle, to: tail }, write),
    figure: () =>
      scene.table("A view says who is in the chain", {
        role: (node) => scene.replica(node)?.role,
        view: (node) => String(view(node)),
        door: (node) => scene.value(node, "door"),
      }),
    until: () => hasWrite(middle),
    outcome: () =>
      `The write is stuck at ${middle}. Looking for a dead node would not help: all three are alive, and go on renewing their leases.`,
  };
  yield {
    text: "With each renewal, a node also reports the members that it cannot reach. The node that makes the views waits to see whether the complaint lasts. Let time pass.",
    speed: "fast",
    until: () => members().length === 2 && scene.hasEnded(write),
    shows: () => scene.succeeded(write),
    outcome: () =>
      `After ${(scene.elapsed / 1000).toFixed(1)} s the chain is ${chain()}, in view ${view(head)}, and Ada has her \`${scene.result(write)}\`. Nobody can tell which end of a link is at fault, so the later one was left out.`,
  };
  const leftOut = members().includes(tail) ? middle : tail;
  const read = request("Bob", leftOut, "GET door");
  yield {
    text: `${leftOut} is running, but it is no longer in the chain. Can it give an old value? Send \`GET door\` to ${leftOut}.`,
    task: task(`Read at ${leftOut}`, read),
    shows: () => scene.result(read) === "open",
    outcome: () =>
      `\`${scene.result(read)}\`. It has passed the read on to the head. The new view began only after the lease of ${leftOut} for this shard had ended, so it could not have answered by itself.`,
  };
  yield {
    text: `Heal the network. ${leftOut} may return when its links have been sound for a while.`,
    task: task("Heal the network", { type: "heal" }),
    speed: "fast",
    until: () => members().length === 3 && scene.allHold("door", "open"),
    outcome: () => `The chain is ${chain()} again, in view ${view(head)}.`,
  };
  return {
    answer: 1,
    explanation:
      "Networks often fail in part, and a system that only looks for dead nodes can stall for as long as one link is down. Here the nodes report their links too, and the next view has only members that reach each other. One majority makes all views, so there are never two chains.",
    inPractice:
      "`primary`, `chain` and `active` keyspaces all leave broken links out. A view keeps a majority of the replicas unless you choose otherwise with `--min-in-sync`. A link that breaks again and again has to stay sound for longer each time.",
    tryNext: `Go back to step 1, cut the link between ${head} and ${middle} instead, and write. Who is left out now?`,
  };
}

/** The limits of a node's channels, and its counts of subscribers. */
import { describe, expect, test } from "vitest";
import { nodeId } from "../../../core/ids.ts";
import { Failure } from "../../../core/reply.ts";
import type { SimulatedHost } from "../../../sim/simulated-host.ts";
import { Story } from "../../../sim/stories.testkit.ts";
import type { ChannelListener, NodeListeners } from "../../api.ts";
import { channelsAlone } from "./alone.testkit.ts";
import { Census } from "./census.ts";
import { bytes } from "./channels.testkit.ts";
import { Subscriptions } from "./subscriptions.ts";

const HOSTS = ["n1", "n2", "n3"];

test("a node refuses more subscriptions than its limit, until some have ended", () => {
  const channels = channelsAlone(0, 1000);
  const listener = { onMessage() {}, onInterrupted() {} };
  const refusals: unknown[] = [];
  const ask = (count: number): void =>
    channels.join(bytes("a"), (failure) => refusals.push(failure?.code), count);
  for (let i = 0; i < 999; i++) channels.subscribe(bytes(`room:${i % 500}:${i}`), listener);
  channels.subscribe(bytes("room:0:0"), listener);
  ask(2);
  channels.subscribePattern(bytes("a*"), listener);
  ask(1);
  channels.unsubscribe(bytes("room:0:0"), listener);
  channels.unsubscribe(bytes("room:0:0"), listener);
  ask(2);
  ask(1);
  expect(refusals).toEqual(["overloaded", "overloaded", "overloaded", undefined]);
  channels.close();
});

describe("the limit on messages", () => {
  const MIB = 2 ** 20;

  /** The code of the refusal, which comes at once. Null if the node takes the message. */
  function refusalAt({ node }: SimulatedHost, length: number): unknown {
    let outcome: unknown = null;
    node!.channels.publish(bytes("a"), new Uint8Array(length), (it) => (outcome = it));
    return outcome instanceof Failure ? outcome.code : null;
  }

  test("is 1 MiB even if values must be smaller", () => {
    const story = new Story();
    story.admin("n1", { type: "keyspace-alter", name: "default", limits: { maxValueBytes: 100 } });
    expect([MIB, MIB + 1].map((length) => refusalAt(story.host("n1"), length))).toEqual([null, "too-large"]);
  });

  test.each(["joins", "restarts"])("holds at a node that %s, before it has the catalog", (how) => {
    const story = new Story();
    if (how === "restarts") story.host("n3").crash("process");
    story.admin("n1", { type: "keyspace-alter", name: "default", limits: { maxValueBytes: 2 * MIB } });
    const host = how === "joins" ? story.cluster.addHost() : story.host("n3");
    host.start();
    story.until("its channels", () => (host.node?.channels.sequence ?? null) !== null);
    expect(refusalAt(host, 2 * MIB + 1)).toBe("unreachable");
    story.until("its start", () => host.node!.ready);
    expect([2 * MIB, 2 * MIB + 1].map((length) => refusalAt(host, length))).toEqual([null, "too-large"]);
  });
});

describe("subscriber counts", () => {
  const nobody: ChannelListener = { onMessage() {}, onInterrupted() {} };

  /** What a node tells: [channel, listeners at all nodes], patterns. */
  function told(story: Story, host: string): readonly [Record<string, number>, readonly string[]] {
    let result: readonly NodeListeners[] | null = null;
    story.host(host).node!.channels.listeners((nodes) => {
      const channels: Record<string, number> = {};
      for (const node of nodes)
        for (const name of node.channels) channels[name] = (channels[name] ?? 0) + node.listenersOf(name);
      answer = [channels, nodes.flatMap(({ patterns }) => [...patterns]).toSorted()];
      result = nodes;
    });
    let answer: readonly [Record<string, number>, readonly string[]] = [{}, []];
    story.until("an answer", () => result !== null);
    return answer;
  }

  const publish = (story: Story, host: string, channel: string): unknown => {
    let outcome: unknown = null;
    story.host(host).node!.channels.publish(bytes(channel), bytes("m"), (it) => (outcome = it));
    story.until("the publication", () => outcome !== null);
    return outcome;
  };

  test("every node reports all subscriptions, including the latest changes", () => {
    const story = new Story();
    const [n1, n2] = ["n1", "n2"].map((host) => story.host(host).node!.channels);
    n1!.subscribe(bytes("a"), nobody);
    expect(told(story, "n3")).toEqual([{ a: 1 }, []]);
    n2!.subscribe(bytes("a"), nobody);
    n2!.subscribePattern(bytes("b*"), nobody);
    for (const host of HOSTS) expect(told(story, host)).toEqual([{ a: 2 }, ["b*"]]);
    n1!.unsubscribe(bytes("a"), nobody);
    n2!.unsubscribePattern(bytes("b*"), nobody);
    for (const host of HOSTS) expect(told(story, host)).toEqual([{ a: 1 }, []]);
  });

  test("a publisher is told how many hear it, patterns included", () => {
    const story = new Story();
    story.host("n1").node!.channels.subscribe(bytes("a"), nobody);
    expect(publish(story, "n3", "a")).toBe(1);
    story.host("n2").node!.channels.subscribePattern(bytes("?"), nobody);
    story.host("n3").node!.channels.subscribe(bytes("a"), nobody);
    story.pass(50);
    expect(publish(story, "n3", "a")).toBe(3);
  });

  test("a long list of channel names arrives complete, in parts", () => {
    const story = new Story();
    for (let i = 0; i < 5000; i++) story.host("n1").node!.channels.subscribe(bytes(`c${i}`), nobody);
    expect(Object.keys(told(story, "n2")[0])).toHaveLength(5000);
    for (let i = 0; i < 5000; i++) story.host("n1").node!.channels.unsubscribe(bytes(`c${i}`), nobody);
    expect(told(story, "n2")).toEqual([{}, []]);
  });

  test("an unresponsive node delays queries briefly, and a publisher only once", () => {
    const story = new Story({ nodes: 1 });
    const { clock } = story.host("n1");
    const host = { clock: clock!, subscriptions: new Subscriptions(), peers: () => [nodeId(2)] };
    const census = new Census({ ...host, send: () => true });
    const answers: string[] = [];
    census.askOnce(() => answers.push("first"));
    story.pass(240);
    expect(answers).toEqual([]);
    story.pass(20);
    census.askOnce(() => answers.push("second"));
    expect(answers).toEqual(["first", "second"]);
  });

  test("publishers get their counts in order, even when another query is in between", () => {
    const story = new Story({ nodes: 1 });
    const { clock } = story.host("n1");
    const toOther: Uint8Array[] = [];
    const toOne: Uint8Array[] = [];
    const censusOf = (peer: number, link: Uint8Array[]): Census =>
      new Census({
        clock: clock!,
        subscriptions: new Subscriptions(),
        peers: () => [nodeId(peer)],
        send: (_, message) => link.push(message) > 0,
      });
    const one = censusOf(2, toOther);
    const other = censusOf(1, toOne);
    const answers: string[] = [];
    one.ask(() => answers.push("PUBSUB"));
    one.askOnce(() => answers.push("first"));
    for (const message of toOther) other.onMessage(nodeId(1), message);
    expect(toOne).toHaveLength(2);
    one.onMessage(nodeId(2), toOne[0]!);
    one.askOnce(() => answers.push("second"));
    expect(answers).toEqual(["PUBSUB"]);
    one.onMessage(nodeId(2), toOne[1]!);
    expect(answers).toEqual(["PUBSUB", "first", "second"]);
  });

  test("a node that is down counts no more, and counts again when it is back", () => {
    const story = new Story();
    for (const host of HOSTS) story.host(host).node!.channels.subscribe(bytes("a"), nobody);
    expect(told(story, "n1")).toEqual([{ a: 3 }, []]);
    story.host("n3").crash("process");
    story.until("the loss", () => told(story, "n1")[0].a === 2);
    story.host("n3").start();
    story.ready();
    story.host("n3").node!.channels.subscribe(bytes("a"), nobody);
    story.until("its return", () => told(story, "n1")[0].a === 3);
  });
});

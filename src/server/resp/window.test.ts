import { describe, expect, test } from "vitest";
import { PUBLICATIONS, type Route } from "./lanes.ts";
import { CommandOrder, PipelinedCommand } from "./order.ts";
import { type Load, Window } from "./window.ts";

const MEGABYTE = 1 << 20;

/** Commands of one lane, which are answered by hand. */
class Client {
  readonly window: Window;
  readonly order: CommandOrder;
  readonly underWay: PipelinedCommand[] = [];

  constructor(maxBytes: number, unsent = () => 0, load: Load = { underWay: 0, limit: Infinity }) {
    this.window = new Window(maxBytes, unsent, load);
    this.order = new CommandOrder(this.window);
  }
}

function answer({ window, order, underWay }: Client, bytes: number, tookMs = 1, position = 256): void {
  window.answered({ position, run: () => undefined }, bytes, tookMs);
  order.finished(underWay.shift()!);
}

function launches({ window, order, underWay }: Client, count: number): { readonly started: number[] } {
  const started: number[] = [];
  class Command extends PipelinedCommand {
    readonly number = numbers++;
    findRoute = (): Route => PUBLICATIONS;
    start(): void {
      underWay.push(this);
      window.launch({ position: 0, run: () => started.push(this.number) });
    }
  }
  let numbers = 0;
  for (let i = 0; i < count; i++) order.submit(new Command());
  return { started };
}

describe("the window of in-flight commands", () => {
  test("starts wide, and grows when replies are small", () => {
    const client = new Client(32 * MEGABYTE, () => 0);
    const { started } = launches(client, 10_000);
    const first = started.length;
    expect(first).toBeGreaterThanOrEqual(200);
    for (let i = 0; i < 50; i++) answer(client, 16);
    expect(started.length).toBeGreaterThan(first * 10);
    expect(started).toEqual(started.map((_, i) => i));
  });

  test("shrinks when replies are large, but always admits one command", () => {
    const client = new Client(32 * MEGABYTE, () => 0);
    launches(client, 1);
    answer(client, 16 * MEGABYTE);
    const { started } = launches(client, 10);
    expect(started).toEqual([0, 1]);
    answer(client, 64 * MEGABYTE);
    expect(started).toEqual([0, 1]);
    answer(client, 64 * MEGABYTE);
    expect(started).toEqual([0, 1, 2]);
  });

  test("admits what the shards answer in a second, and the rest once they have stalled", () => {
    const client = new Client(32 * MEGABYTE);
    const { started } = launches(client, 4000);
    for (let i = 0; i < 100; i++) answer(client, 16, 3000);
    expect(started).toHaveLength(100 + 256);
    answer(client, 16, 500);
    expect(started).toHaveLength(101 + 512);
    client.window.stalled();
    answer(client, 16, 5000);
    expect(started).toHaveLength(4000);
    expect(launches(client, 1).started).toEqual([]);
  });

  test("admits one command of each client while the node has too many", () => {
    const load = { underWay: 0, limit: 100 };
    const [first, second] = [
      new Client(MEGABYTE ** 2, () => 0, load),
      new Client(MEGABYTE ** 2, () => 0, load),
    ];
    expect(launches(first, 100).started).toHaveLength(100);
    const { started } = launches(second, 100);
    expect(started).toEqual([0]);
    for (let i = 0; i < 10; i++) answer(first, 16);
    answer(second, 16);
    expect(started).toHaveLength(11);
  });

  test("is closed while the client does not read its replies", () => {
    let unsent = 40 * MEGABYTE;
    const client = new Client(32 * MEGABYTE, () => unsent);
    const { started } = launches(client, 3);
    expect(started).toEqual([]);
    unsent = 0;
    client.order.resume();
    expect(started).toEqual([0, 1, 2]);
  });
});

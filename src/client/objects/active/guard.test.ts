/** Copies in development and in production share an object. */
import { expect, test } from "vitest";
import { replicated } from "../../index.ts";
import { Tape, told } from "./scene.testkit.ts";

class TimedTape extends Tape {
  /** Reads the clock as a logger would, without any effect on the state. */
  addTimed(item: string): void {
    Date.now();
    this.add(item);
  }
}

test("the guard of the caller decides a call on every copy", () =>
  told(async (scene) => {
    const development = await scene.process(replicated(TimedTape, { guard: true }));
    const production = await scene.process(replicated(TimedTape, { guard: false }));
    await production.copy.call.addTimed("a");
    await expect(development.copy.call.addTimed("b")).rejects.toMatchObject({ code: "nondeterministic" });
    for (const { copy } of [development, production]) {
      await copy.sync();
      expect(copy.state.items).toEqual(["a"]);
    }
    await scene.sleep(3000);
    expect([development.errors, production.errors]).toEqual([[], []]);
  }));

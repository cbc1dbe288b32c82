/**
 * `nextGateway` as Next.js evaluates it: many times in one process. test/release/package/next.test.ts runs the real
 * one.
 */
import { expect, onTestFinished, test, vi } from "vitest";
import { PageError } from "../page/errors.ts";
import { nextGateway } from "./next.ts";

let names = 0;

function processIn(mode: string) {
  vi.stubEnv("NODE_ENV", mode);
  const on = vi.spyOn(process, "on").mockReturnValue(process);
  onTestFinished(() => void (vi.unstubAllEnvs(), on.mockRestore()));
  const [name, events]: [string, string[]] = [`test ${++names}`, []];
  const evaluate = (code: string) => {
    const note = async (event: string): Promise<void> => void events.push(`${event} ${code}`);
    return nextGateway({
      name,
      connect: async () => ({ close: () => note("close") }),
      async start() {
        if (code === "broken") throw new Error("broken");
        await note("start");
        const app = { code, fetch: async () => new Response(code), drain: async () => undefined };
        return { app, servers: [{ drain: () => note("drain") }] };
      },
    });
  };
  return { evaluate, events };
}

test("in production, nothing starts on import or in a build, and all bundles share one gateway", async () => {
  const { evaluate, events } = processIn("production");
  const copies = [evaluate("a"), evaluate("b")];
  vi.stubEnv("NEXT_PHASE", "phase-production-build");
  await expect(copies[0]!.app()).rejects.toThrow("next build has no gateway");
  vi.stubEnv("NEXT_PHASE", "");
  expect(events).toEqual([]);
  await Promise.all(copies.map((copy) => copy.app()));
  expect(events).toEqual(["start a"]);
});

test("in development, edited code takes over unless it fails, and older code never returns", async () => {
  const { evaluate, events } = processIn("development");
  const first = evaluate("a");
  await first.register();
  await expect(evaluate("broken").app()).rejects.toThrow("broken");
  expect((await first.app()).code).toBe("a");
  await evaluate("b").app();
  expect((await first.app()).code).toBe("b");
  expect(events).toEqual(["start a", "close broken", "start b", "drain a", "close a"]);
});

test("a PageError of another bundle is an instance of this bundle's class, but of no subclass", () => {
  const other = Object.assign(new Error(), { name: "PageError", definite: true });
  class Special extends PageError {}
  expect([other instanceof PageError, other instanceof Special, new Error() instanceof PageError]).toEqual([
    true,
    false,
    false,
  ]);
});

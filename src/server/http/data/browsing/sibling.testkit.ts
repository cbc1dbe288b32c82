import { onTestFinished, vi } from "vitest";
import type { KvorumNode } from "../../../../node/api.ts";

/** One node alone has no siblings. This adds one to its answers, until something is resolved. */
export function feignSibling(node: KvorumNode, value: string): void {
  const execute = node.execute.bind(node);
  const spy = vi.spyOn(node, "execute").mockImplementation((call, options, done) => {
    if (call.spec.name === ".resolve") spy.mockRestore();
    if (call.spec.name !== ".siblings") return execute(call, options, done);
    return execute(call, options, (reply, seen) => {
      const [token, values] = reply as [Uint8Array, Uint8Array[]];
      done([token, [...values, Buffer.from(value)]], seen);
    });
  });
  onTestFinished(() => spy.mockRestore());
}

import { onTestFinished, vi } from "vitest";
import { Bridges } from "./bridges.ts";

/** For the rest of the test, no node finds a way around a broken link. */
export function withoutBridges(): void {
  const probes = vi.spyOn(Bridges.prototype, "onProbe").mockReturnValue(undefined);
  onTestFinished(() => probes.mockRestore());
}

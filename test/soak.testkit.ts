import { test, type TestFunction } from "vitest";
import { extent } from "./extent.ts";

/**
 * A test that exists only in the soak. It is not skipped elsewhere, so that a skip always means that something is
 * missing.
 */
export const soakTest = extent<(name: string, body: TestFunction) => void>({
  gate: () => undefined,
  soak: test,
});

/** Like `soakTest`, but the release check runs it too. */
export const releaseTest = extent<typeof soakTest>({ gate: soakTest, release: test, soak: test });

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { problemPage } from "./problems.ts";

test("docs/reference/problems.md lists the present codes: `npm run generate` writes it anew", () => {
  const page = readFileSync(new URL("../../docs/reference/problems.md", import.meta.url), "utf8");
  expect(page).toBe(problemPage());
});

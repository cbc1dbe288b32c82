/**
 * Starts the longest files of each kind first, so that no worker is left with one of them while the others have
 * finished.
 */
import { relative } from "node:path";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { extent } from "../extent.ts";
import { ROOT } from "./imports.ts";
import { ciSeconds, soakSeconds } from "./seconds.ts";

const secondsOf = extent({ gate: ciSeconds, release: soakSeconds, soak: soakSeconds });

export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const order = ({ project }: TestSpecification): number => project.config.sequence.groupOrder;
    const seconds = ({ moduleId }: TestSpecification): number => secondsOf(relative(ROOT, moduleId));
    return (await super.sort(files)).toSorted((a, b) => order(a) - order(b) || seconds(b) - seconds(a));
  }
}

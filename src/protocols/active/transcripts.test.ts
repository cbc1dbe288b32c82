import { expect, test } from "vitest";
import { runTranscripts } from "../ordered/transcript.testkit.ts";
import { runTranscript } from "./transcript.testkit.ts";

test.each(runTranscripts(new URL("./transcripts/", import.meta.url), runTranscript))(
  "transcript %s",
  (_name, replay) => {
    const { before, now } = replay();
    expect(now).toBe(before);
  },
);

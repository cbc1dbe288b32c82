import { expect, it } from "vitest";
import { failureReply, storedFailure } from "./failures.ts";

// Shards keep these replies for sessions and idempotency keys, and scripts can write them to keys. Another ending
// would make replicas of different versions differ.
it.each([
  [storedFailure("too-large", "X."), "Split it, page through it, or raise the limit of the keyspace."],
  [storedFailure("overloaded", "X."), "Slow down and retry with backoff."],
  [failureReply("conflict", "X."), "Read again, and repeat the transaction."],
  [failureReply("script-limit", "X."), "Split its work over several calls."],
])("a refusal that shards store ends as in released versions (%#)", ({ message }, hint) => {
  expect(message.slice(message.indexOf("X."))).toBe(`X. It was not done. ${hint}`);
});

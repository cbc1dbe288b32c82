/** Sends several requests in parallel and collects their replies. */
import type { Reply } from "../../core/reply.ts";

/** Asks about each of these at once; replies in their order. */
export function onEach<Asked>(
  asked: readonly Asked[],
  ask: (one: Asked, done: (reply: Reply) => void) => void,
  done: (replies: readonly Reply[]) => void,
): void {
  const replies: Reply[] = [];
  let missing = asked.length;
  if (missing === 0) done(replies);
  asked.forEach((one, i) =>
    ask(one, (reply) => {
      replies[i] = reply;
      if (--missing === 0) done(replies);
    }),
  );
}

/** Nodes up to release 1.2 lack `restore/finish`. Users come last there, since the first one can lock the command out. */
import type { Finish } from "../../server/backup/endpoint.ts";

type Post = <Answer>(path: string, body: unknown, options?: { isOptional: boolean }) => Promise<Answer>;

export async function finishInSteps(post: Post, { users, keys, alarms, recalls }: Finish): Promise<string[]> {
  if (keys.length > 0) await post("restore/open", keys);
  for (const each of alarms) await post("restore/alarms", each);
  for (const each of recalls) await post("restore/recall", each, { isOptional: true });
  return users.length > 0 ? post("restore/users", users) : [];
}

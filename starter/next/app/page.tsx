import { cookies } from "next/headers";
import { kvorum } from "../server/kvorum.ts";
import { guestOf } from "../server/login.ts";
import { Poll } from "./poll.tsx";

/** Each name is a poll of its own: try /?poll=dinner. */
export default async function Page({ searchParams }: { searchParams: Promise<{ poll?: string }> }) {
  const { poll: name = "lunch" } = await searchParams;
  const guest = guestOf((await cookies()).get("guest")!.value);
  const initial = await (await kvorum.app()).as(guest).polls.get(name, "results").read();
  return <Poll name={name} initial={initial} />;
}

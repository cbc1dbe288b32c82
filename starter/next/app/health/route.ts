import { kvorum } from "../../server/kvorum.ts";

/** For the load balancer. An outdated gateway still serves all objects that its code can load. */
export async function GET() {
  const { state } = (await kvorum.app()).status;
  if (state === "serving" || state === "outdated") return new Response("ok");
  return new Response(state, { status: 503 });
}

import { mayReadMetrics } from "../../server/cluster.ts";
import { kvorum } from "../../server/kvorum.ts";

/** For Prometheus. */
export async function GET(request: Request) {
  if (!mayReadMetrics(request.headers.get("authorization"))) return new Response(null, { status: 404 });
  return new Response((await kvorum.app()).metrics());
}

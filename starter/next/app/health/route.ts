import { kvorum } from "../../server/kvorum.ts";

export async function GET() {
  const { state, reason } = (await kvorum.app()).status;
  return state === "serving" ? new Response("ok") : new Response(reason ?? state, { status: 503 });
}

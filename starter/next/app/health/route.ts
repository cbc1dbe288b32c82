import { kvorum } from "../../server/kvorum.ts";

export async function GET() {
  const { state } = (await kvorum.app()).status;
  return state === "serving" ? new Response("ok") : new Response(state, { status: 503 });
}

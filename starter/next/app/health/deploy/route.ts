import { kvorum } from "../../../server/kvorum.ts";

/** For a deploy script, which should also stop if no running server can load some objects. */
export async function GET() {
  const { state, reason } = (await kvorum.app()).status;
  if (state === "serving" && reason === undefined) return new Response("ok");
  return new Response(reason ?? state, { status: 503 });
}

import { connectPage, keepCalls } from "kvorum-client/page";
import { RELEASE } from "../release.ts";
// Only the type: none of the server's code reaches the browser.
import type { App } from "../server/app.ts";
import { token } from "./login.ts";

export const app = connectPage<App>("/kvorum", {
  token,
  release: RELEASE,
  onOutdated: () => location.reload(),
  // Clicks that are still waiting survive that reload.
  persist: keepCalls(),
});

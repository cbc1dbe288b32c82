import { connectPage } from "kvorum-client/page";
// Only the type: none of the server's code reaches the browser.
import type { App } from "../server/app.ts";
import { token } from "./login.ts";

export const app = connectPage<App>("/kvorum", {
  token,
  release: import.meta.env.RELEASE,
  onOutdated: () => location.reload(),
});

/** The playground's entry point. */
import "../ui/tokens.css";
import "../ui/base.css";
import "./page.css";
import "./stage/stage.css";
import "./panels/panels.css";
import "./lesson/lesson.css";
import { createRoot } from "react-dom/client";
import { restoreTheme } from "../ui/theme.ts";
import { App } from "./app.tsx";
import { Player } from "./player.ts";
import { readRoute } from "./route.ts";
import { explain } from "./words.ts";

const root = createRoot(document.getElementById("root")!);
let player: Player | null = null;
let visits = 0;

/** Shows the route in the URL. An invalid route leaves the page unchanged. */
function visit(): void {
  let problem: string | null = null;
  try {
    const route = readRoute(location.hash);
    const next = route === null ? null : new Player(route);
    player?.close();
    player = next;
    visits++;
  } catch (error) {
    problem = explain(error);
    player?.save();
  }
  scrollTo(0, 0);
  root.render(<App key={visits} player={player} problem={problem} />);
}

restoreTheme();
addEventListener("hashchange", visit);
visit();

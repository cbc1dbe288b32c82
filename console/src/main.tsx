/** The console's entry point. */
import "./ui/tokens.css";
import "./ui/base.css";
import "./ui/controls.css";
import "./ui/components.css";
import "./app/app.css";
import { QueryClientProvider } from "@tanstack/react-query";
import { createRoot } from "react-dom/client";
import { queryClient } from "./api/index.ts";
import { App } from "./app/app.tsx";
import { guardDrafts, restoreTheme } from "./ui/index.ts";

restoreTheme();
guardDrafts();
createRoot(document.getElementById("root")!).render(
  <QueryClientProvider client={queryClient}>
    <App />
  </QueryClientProvider>,
);

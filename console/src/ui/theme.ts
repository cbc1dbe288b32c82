/** The light or dark theme: the system's, unless the user has chosen one. */
import { useSyncExternalStore } from "react";

export type Theme = "light" | "dark";

const STORED = "kvorum-theme";
const system = matchMedia("(prefers-color-scheme: dark)");
const systemTheme = (): Theme => (system.matches ? "dark" : "light");
const { dataset } = document.documentElement;

export function restoreTheme(): void {
  const stored = localStorage.getItem(STORED);
  if (stored === "light" || stored === "dark") dataset["theme"] = stored;
  else delete dataset["theme"];
}

/** Choosing the system's theme means following the system again. */
export function setTheme(theme: Theme): void {
  if (theme === systemTheme()) localStorage.removeItem(STORED);
  else localStorage.setItem(STORED, theme);
  restoreTheme();
  system.dispatchEvent(new Event("change"));
}

// Another page of this origin has chosen: a second tab, or the manual around a lesson.
addEventListener("storage", ({ key }) => {
  if (key !== STORED) return;
  restoreTheme();
  system.dispatchEvent(new Event("change"));
});

function subscribe(changed: () => void): () => void {
  system.addEventListener("change", changed);
  return () => system.removeEventListener("change", changed);
}

export const useTheme = (): Theme =>
  useSyncExternalStore(subscribe, () => (dataset["theme"] as Theme | undefined) ?? systemTheme());

/** Resolves a token such as `--accent` in the current theme, for a canvas. */
export function colorOf(token: string): string {
  const probe = document.body.appendChild(document.createElement("span"));
  probe.style.color = `var(${token})`;
  const { color } = getComputedStyle(probe);
  probe.remove();
  return color;
}

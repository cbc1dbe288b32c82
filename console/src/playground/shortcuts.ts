/** The playground's keyboard shortcuts. */
import { useEffect, useEffectEvent } from "react";

/** Keys that work anywhere on the page, unless the focused control has its own use for them. */
export function useShortcuts(keys: Readonly<Record<string, () => void>>): void {
  const onKey = useEffectEvent((event: KeyboardEvent): void => {
    if (event.defaultPrevented || event.ctrlKey || event.metaKey || event.altKey) return;
    const owners = event.key === " " ? "input, select, button, summary" : "input, select";
    if (event.key !== "Escape" && event.target instanceof Element && event.target.matches(owners)) return;
    const run = keys[event.key];
    if (run === undefined) return;
    event.preventDefault();
    run();
  });
  useEffect(() => {
    const listener = (event: KeyboardEvent): void => onKey(event);
    addEventListener("keydown", listener);
    return () => removeEventListener("keydown", listener);
  }, []);
}

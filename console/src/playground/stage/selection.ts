/** The selection on the stage, and the props of selectable shapes. */
import type { KeyboardEvent, SVGProps } from "react";
import type { MessageView } from "../../../../src/sim/playground/frame.ts";

export type Selection =
  | { readonly kind: "node" | "client"; readonly name: string }
  | { readonly kind: "link"; readonly from: string; readonly to: string }
  | { readonly kind: "message"; readonly message: MessageView };

export type Select = (selection: Selection | null) => void;

/** Makes a shape a button, which SVG does not have. */
export const asButton = (label: string, pressed: boolean, press: () => void): SVGProps<SVGGElement> => ({
  role: "button",
  tabIndex: 0,
  "aria-label": label,
  "aria-pressed": pressed,
  onClick: press,
  onKeyDown(event: KeyboardEvent) {
    if (event.key !== "Enter" && event.key !== " ") return;
    event.preventDefault();
    press();
  },
});

export * from "./actions.tsx";
export * from "./controls.tsx";
export * from "./format.ts";
export * from "./layout.tsx";
export * from "./location.ts";
export * from "./overlays.tsx";
export * from "./states.tsx";
export * from "./theme.ts";

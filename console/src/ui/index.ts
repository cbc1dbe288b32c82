/** The console's shared components and formatters. */

export * from "./actions.tsx";
export * from "./controls.tsx";
export * from "./drafts.ts";
export * from "./format.ts";
export * from "./forms.tsx";
export * from "./keyspace-picker.tsx";
export * from "./layout.tsx";
export * from "./location.ts";
export * from "./overlays.tsx";
export * from "./pager.tsx";
export type { Send } from "./sender.ts";
export * from "./states.tsx";
export * from "./theme.ts";
export * from "./use-first.tsx";

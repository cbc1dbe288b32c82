/** The list-and-detail frame of the pages for locks, queues, users and the like. */
export * from "./form-button.tsx";
export * from "./frame.tsx";
export * from "./keyed.tsx";
export * from "./paged.tsx";
export * from "./values.tsx";

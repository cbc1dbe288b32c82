/** `kvorum`: a node in your process, and the typed client. */
export * from "./client/index.ts";
export { createNode, type CreateNodeOptions, type EmbeddedNode } from "./server/embedded/create-node.ts";
export { createTestEnvironment, type TestEnvironment } from "./server/embedded/test-environment.ts";

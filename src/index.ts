/** `kvorum`: a node in your process, and the typed client. */
export * from "./client/index.ts";
export { createNode, type CreateNodeOptions, type EmbeddedNode } from "./create-node.ts";
export { createTestEnvironment, type TestEnvironment } from "./test-environment.ts";

/**
 * Builds with the same name work together, so open pages go on through a deploy or a rollback. Keep the name when you
 * add things. Change it when an argument or a view changes in a way that open pages would get wrong: they then reload.
 * See guides/second-deploy.md in the manual.
 */
export const RELEASE = "1";

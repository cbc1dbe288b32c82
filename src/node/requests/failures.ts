export { failureReply } from "../../data/failures.ts";

import { list } from "../../../model/json.ts";
import { callTable, noArgs } from "../../../model/node_call.ts";
import { FoundProject } from "./compose_projects.ts";

export const STACK_CALLS = callTable("stacks", {
  "compose-projects": { level: 3, timeoutMs: 5_000, args: noArgs, answer: list(FoundProject) },
});

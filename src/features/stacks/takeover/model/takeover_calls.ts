/** The question to a node about the projects that Docker Compose has there. */
import { list } from "@/src/model/json.ts";
import { callTable, noArgs } from "@/src/model/calls/node_call.ts";
import { FoundProject } from "./compose_projects.ts";

export const TAKEOVER_CALLS = callTable({
  /** The projects of Docker Compose on the node's engine. */
  "compose-projects": { timeoutMs: 5_000, args: noArgs, answer: list(FoundProject) },
});

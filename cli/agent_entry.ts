import type { Entry } from "./verb.ts";

/** The entry of `fleet agent`. It has its own file, because the agent's bundle has no other. */
export const AGENT: Entry = {
  summary: "Run this node's agent",
  local: true,
  load: () => import("./agent.ts"),
};

/** The list of projects that Docker Compose still has on the cluster's nodes. */
import { bool, type Infer, int, list, map, obj, str } from "@/src/model/json.ts";
import { callTable, noArgs } from "@/src/model/calls/node_call.ts";

/** The most projects of one node. */
export const MAX_PROJECTS = 500;

/**
 * A project, as the node call `compose-projects` lists it. Its paths come from Compose's labels.
 */
export const FoundProject = obj({
  name: str,
  /** The number of containers in each of the engine's states. */
  states: map(int),
  folder: str,
  files: list(str),
  envFiles: list(str),
  /** False if Compose ran elsewhere: on a laptop, or in Portainer's container. */
  hasFiles: bool,
});
export type FoundProject = Infer<typeof FoundProject>;

export interface ComposeProject {
  readonly Name: string;
  readonly Node: string;
  readonly NodeID: string;
  /** As `docker compose ls` prints it: `exited(1), running(2)`. */
  readonly Status: string;
  /** Whether a container of the project has not ended. */
  readonly Runs: boolean;
  readonly Folder: string;
  readonly ConfigFiles: readonly string[];
  /** The command that takes the project over, in a shell on its node. */
  readonly Command: string;
  /** A sentence on what must happen before the command. */
  readonly Before?: string;
}

export interface ComposeProjects {
  readonly Projects: readonly ComposeProject[];
  /** The names of the nodes that are down, have another version, or did not answer. */
  readonly Silent: readonly string[];
}

export const TAKEOVER_CALLS = callTable({
  /** The projects of Docker Compose on the node's engine. */
  "compose-projects": { timeoutMs: 5_000, args: noArgs, answer: list(FoundProject) },
});

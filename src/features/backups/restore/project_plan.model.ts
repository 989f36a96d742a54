/** The plan for writing a project's missing files, such as its compose file, back to its folder. */
import type { Original } from "@/src/model/project_files/originals_schema.ts";
import type { ProjectOrder } from "../records/model/project_folder.ts";

export interface ProjectPlan {
  /** The node that writes the files. */
  readonly NodeID: string;
  /** The node's name, for messages. */
  readonly node: string;
  /** The request to that node, with the files. */
  readonly order: ProjectOrder;
  /** The command that deploys the written files as the same stack. */
  readonly command: string;
  /** Whether all paths and contents are from people who may write to the hosts. */
  readonly isVouched: boolean;
  /** The files that each service could mount from the folder, instead of fleet's copies. */
  readonly originals: readonly (readonly [service: string, files: readonly Original[]])[];
}

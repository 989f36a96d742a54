/** A stack and its versions as clients read them. */
import type { Stack } from "../records/model/stack.ts";
import type { DeploymentResult, VersionCause } from "@/src/model/stacks/versions.ts";
import type { Finding } from "../records/model/finding.ts";
import type { KeptData } from "../data/kept_data.model.ts";
import type { Origin } from "../versions/model/origin.ts";

/** A version as lists show it. */
export interface StackVersion {
  readonly Version: number;
  readonly Time: string;
  readonly Author: string;
  /** Why this version brings back an earlier one. Absent for an ordinary deployment. */
  readonly Cause?: VersionCause;
  /** Absent if the version has no record of its deployment. */
  readonly Result?: DeploymentResult;
  /** Set once the data was restored from a checkpoint that is older than this version. */
  readonly Undone?: boolean;
  /** Set if this version has brought the old one back after a safe update. */
  readonly IsWayBack?: boolean;
  readonly WarningCount?: number;
  /** The project's files that are merged over the compose file. */
  readonly Overrides?: readonly string[];
  /** Marks the version that a rollback restores by default. */
  readonly Previous?: boolean;
}

/** A version with the texts that can quote the stack's files. Viewers must not see it. */
export interface DeploymentRecord extends StackVersion {
  readonly Warnings: readonly string[];
  readonly Output: string;
  /** Why the deployment was aborted or has failed. */
  readonly Reason?: string;
  readonly Findings?: readonly Finding[];
}

export interface ListedStack extends Origin {
  readonly Name: string;
  /** Newest first, with the aborted ones. */
  readonly Versions: readonly StackVersion[];
  /** One sentence for each service that is not as the newest version has left it. */
  readonly Differences: readonly string[];
  /** The result of each service in the last deployment. */
  readonly Findings?: readonly Finding[];
}

export interface StackDetails extends ListedStack, Pick<Stack, "Rules" | "Data"> {
  /** The names of its services. */
  readonly Services: readonly string[];
  /** The folders that its services mount. */
  readonly Folders: readonly string[];
  /** The data that it has used, also after its removal. */
  readonly UsedData?: readonly KeptData[];
  /** Set for a clone, also after its services are removed. */
  readonly IsClone?: boolean;
  /** Before its first deployment: the folders from which other stacks were deployed. */
  readonly OtherProjects?: readonly string[];
  /** The node that answers. */
  readonly NodeID: string;
  /** Always set. The last release's command line deploys nothing without it. */
  readonly ChecksMeaning?: boolean;
}

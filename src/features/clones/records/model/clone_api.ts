/** What clients send to the routes of clones, and what they get. */
import { bool, type Infer, list, obj, opt, str } from "@/src/model/json.ts";

/** Without `Backup` and `Kept`, the clone gets the original's data as it is now. */
export const CloneRequest = obj({
  Name: str,
  /** The beginning of a backup's id. */
  Backup: opt(str),
  /** The id `NAME@TIME` of old data, such as the writes that a failover has left behind. */
  Kept: opt(str),
  /** The keys of the services to leave out. */
  Without: opt(list(str)),
  /** Opens the clone's way out. */
  Open: opt(bool),
  DryRun: opt(bool),
});
export type CloneRequest = Infer<typeof CloneRequest>;

export interface CloneAnswer {
  readonly Name: string;
  readonly Lines: readonly string[];
  readonly Warnings: readonly string[];
  /** The folders of a host among the original's data. */
  readonly Folders: readonly string[];
  /** The job's id; absent after a dry run. */
  readonly ID?: string;
}

export interface CloneStatus {
  readonly Name: string;
  readonly Of: string;
  /** `removing`: nodes still delete its data. `gone`: only the reason of its failure is left. */
  readonly State: "copying" | "made" | "removing" | "gone";
  /** The moment of its data. */
  readonly At?: string;
  readonly Backup?: string;
  readonly IsOpen?: boolean;
  /** Set if no service is meant to run, as in the clone of a stopped app. */
  readonly IsStopped?: boolean;
  readonly Address?: string;
  readonly Job?: { readonly ID: string; readonly Step: string };
  /** Why the clone could not be made. */
  readonly Problem?: string;
  /** While it is removed: why each node that is not done yet cannot delete its data now. */
  readonly Obstacles?: readonly string[];
}

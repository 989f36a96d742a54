/** The origin of a stack's files as clients see it. */

/** Where a stack's files come from, and whether the cluster has changes that they lack. */
export interface Origin {
  /**
   * The Git repository that deploys the stack, or else the folder in which a client has read it.
   */
  readonly Repo?: string;
  readonly Folder?: string;
  /** Set while the files there lack an edit: the changes from the version `Base` to `Version`. */
  readonly Edited?: { readonly Base: number; readonly Version: number; readonly Author: string };
  /** Set while no folder and no repository has what a person has written in an editor of fleet. */
  readonly IsOnlyInCluster?: boolean;
  /** Whether anything was changed in the cluster that a deployment from the files could undo. */
  readonly HasEdits?: boolean;
}

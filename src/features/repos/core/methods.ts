import type { Handlers } from "@/src/core/control/feature.ts";
import type { Repo, RepoSecret, RepoSpec, RepoStack } from "../repo.model.ts";
import { createRepo, lookAtRepo, recordLook, removeRepo, updateRepo } from "./control.ts";

interface Methods {
  /** Registers a Git repository and starts deploying its stacks. */
  "repo.create": {
    /** The values of `secrets` are Base64. */
    args: { spec: RepoSpec; secrets: { readonly [S in RepoSecret]?: string } };
    result: { id: string };
  };
  /** Changes the given settings and secrets, and keeps the others. An empty text removes a setting. */
  "repo.update": {
    args: {
      id: string;
      change: Partial<Pick<RepoSpec, "Branch" | "Tag" | "EveryMs" | "ReportURL" | "Paused">> & {
        Report?: NonNullable<RepoSpec["Report"]> | "";
      };
      secrets: { readonly [S in RepoSecret]?: string };
    };
    result: null;
  };
  /** Unregisters a repository and removes its secrets. Its stacks remain deployed. */
  "repo.remove": { args: { id: string }; result: null };
  /**
   * Makes the leader check the repository now. `approved` is a commit that a person has approved.
   * The approval covers `stacks`, or by default all stacks that are awaiting approval.
   */
  "repo.look": {
    args: { id: string; all?: boolean; approved?: string; stacks?: readonly string[] };
    result: { wish: string };
  };
  /**
   * Records the result of the leader's check of a Git repository, including what the leader
   * deployed. `done` is the id of the request (a `Wish`) that the leader has handled.
   */
  "repo.looked": {
    args: {
      id: string;
      state: Partial<Pick<Repo, "HostKeys" | "Commit" | "Tries" | "ReportProblem">>;
      problem?: string;
      stacks?: readonly RepoStack[];
      gone?: readonly string[];
      done?: string;
    };
    result: null;
  };
}

declare module "@/src/core/control/methods.ts" {
  interface ControlMethods extends Methods {}
}

export const methods: Handlers<keyof Methods> = {
  "repo.create": createRepo,
  "repo.update": updateRepo,
  "repo.remove": removeRepo,
  "repo.look": lookAtRepo,
  "repo.looked": recordLook,
};

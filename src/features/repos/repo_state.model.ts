import type { Repo, RepoTrouble } from "./repo.model.ts";
import { withCause } from "@/src/base/errors.ts";

/** The abbreviated form of a commit id. */
export const shortCommit = (commit: string): string => commit.slice(0, 7);

/** A repository as the API shows it. */
export type ListedRepo = Omit<Repo, "HostKeys"> & {
  readonly Troubles: readonly RepoTrouble[];
  /** Services that a person has stopped. No commit starts them. */
  readonly Stopped?: readonly { readonly Stack: string; readonly Service: string }[];
  /** The stacks whose last deployment has warnings. */
  readonly Warned?: readonly { readonly Stack: string; readonly Version: number }[];
};

/** Returns the stacks that are waiting for a person to approve the newest commit's changes. */
export const waitingStacks = ({ Stacks, Commit }: Pick<Repo, "Stacks" | "Commit">) =>
  Stacks.filter(({ Waiting, Planned }) => Waiting && Planned === Commit);

/** Describes the state of a deployed stack relative to its repository. */
export function stackState(repo: ListedRepo, name: string): string {
  const { Stacks, Commit = "", Problem } = repo;
  const stack = Stacks.find((one) => one.Name === name);
  if (stack?.Problem !== undefined) return withCause("failed", stack.Problem);
  if (repo.Spec.Paused) return stack?.Commit ? `paused at ${shortCommit(stack.Commit)}` : "paused";
  if (waitingStacks(repo).some((one) => one === stack)) return "waits for your approval";
  if (stack?.Commit !== Commit) {
    return Problem === undefined ? "is being deployed" : `runs ${shortCommit(stack?.Commit ?? "")}`;
  }
  if (stack.Changed) return `changed by hand since ${shortCommit(Commit)}`;
  const stopped = repo.Stopped?.filter(({ Stack }) => Stack === name).map(({ Service }) => Service);
  const but = stopped?.length ? `, but stopped: ${stopped.sort().join(", ")}` : "";
  return `in step with ${shortCommit(Commit)}${but}`;
}

/** The default name of a repository: the last part of its address. */
export function repoNameIn(url: string): string {
  const last = url.replace(/(\.git)?\/*$/, "").split(/[/:]/).at(-1) ?? "";
  return last.replace(/[^A-Za-z0-9_-]+/g, "-").replace(/^[-_]+|[-_]+$/g, "");
}

import { FleetError, withCause } from "@/src/base/errors.ts";
import { bool, type Infer, int, list, obj, oneOf, opt, str } from "@/src/model/json.ts";
import { metaFields, timeMs } from "@/src/model/meta.ts";
import { REPO_SECRETS } from "@/src/model/stacks/repo_names.ts";

export const FORGES = ["forgejo", "gitea", "github", "gitlab"] as const;

/** A Git repository with the compose files of stacks. */
export const RepoSpec = obj({
  Name: str,
  URL: str,
  /** The branch to deploy. If absent, the repository's default branch is used. */
  Branch: opt(str),
  /** A pattern with `*` and `?`. The highest matching tag is deployed instead of a branch. */
  Tag: opt(str),
  /** The folder that contains the stacks, relative to the repository's root. */
  Path: opt(str),
  EveryMs: int,
  /** Whether a stack that is deleted from the repository is also removed from the cluster. */
  Prune: opt(bool),
  /** The rules for files that name none. If absent, a running stack keeps its rules. */
  Rules: opt(oneOf(["compose", "swarm"])),
  /** Whether a person must approve each change. */
  Approve: opt(bool),
  /** The kind of Git hosting service to which fleet reports the status of each commit. */
  Report: opt(oneOf(FORGES)),
  /** The web address of that service, if it does not follow from `URL`. */
  ReportURL: opt(str),
  /** While true, nothing is fetched or deployed. */
  Paused: opt(bool),
});
export type RepoSpec = Infer<typeof RepoSpec>;

export const RepoStack = obj({
  Name: str,
  /** The stack's folder in the repository; absent once the stack is deleted from the repository. */
  Folder: opt(str),
  /**
   * True if the stack was deployed from this repository. Only then may fleet remove the stack on
   * the repository's behalf.
   */
  Own: opt(bool),
  /** The commit that was deployed last, even if the deployment failed. */
  Commit: opt(str),
  At: opt(str),
  Problem: opt(str),
  /** Changes that wait for a person's approval. */
  Waiting: opt(list(str)),
  /** The commit that contains the changes in `Waiting`. */
  Planned: opt(str),
  /** The commit whose changes a person has approved. */
  Approved: opt(str),
  /** Changes that users made in the cluster since the deployment. */
  Changed: opt(list(str)),
});
export type RepoStack = Infer<typeof RepoStack>;

/**
 * Maximum number of stacks per repository, so that a `Repo` object fits into one raft log entry.
 */
export const MAX_STACKS = 150;

/** A pending request, from a user or a webhook, to check the repository now. */
const RepoWish = obj({
  ID: str,
  /** Deploy all stacks, also those whose files did not change. */
  All: opt(bool),
});

export const Repo = obj({
  ...metaFields,
  Spec: RepoSpec,
  /** The SSH server's keys, as they were at the first connection. */
  HostKeys: opt(str),
  /** The commit that fleet found when it last checked the repository successfully. */
  Commit: opt(str),
  /** Why the Git server lacks the status of `Commit`. */
  ReportProblem: opt(str),
  /** The number of leaders that have begun to deploy `Commit`; absent once one has finished. */
  Tries: opt(int),
  LookedAt: opt(str),
  /** Why the repository cannot be read. */
  Problem: opt(str),
  Stacks: list(RepoStack),
  Wish: opt(RepoWish),
});
export type Repo = Infer<typeof Repo>;

declare module "@/src/model/objects.ts" {
  interface Objects {
    repo: Repo;
  }
}

export type RepoSecret = keyof typeof REPO_SECRETS;

export const repoSecretName = (repo: string, kind: RepoSecret): string =>
  `${repo}.${REPO_SECRETS[kind]}`;

/** What a manager needs to read a repository: its address and secrets. */
export interface RepoAccess {
  readonly id: string;
  readonly url: string;
  readonly branch?: string | undefined;
  readonly tag?: string | undefined;
  readonly path?: string | undefined;
  /** Root certificates (PEM) that are trusted for this server, beside the machine's. */
  readonly authorities?: readonly string[];
  readonly hostKeys?: string | undefined;
  readonly secrets: { readonly [S in RepoSecret]?: string };
}

/** The commit that a repository's server offers for deployment. */
export interface RepoHead {
  readonly commit: string;
  readonly tag?: string;
  readonly hostKeys?: string;
}

/** A stack's folder in the files of a commit. */
export interface FoundStack {
  readonly name: string;
  readonly folder: string;
  /** Why the stack cannot be deployed. */
  readonly problem?: string;
}

export interface FoundStacks {
  readonly stacks: readonly FoundStack[];
  /**
   * Subfolders of a stack's folder that also contain a compose file. These subfolders are not
   * separate stacks.
   */
  readonly inner: readonly string[];
}

/**
 * Patterns for valid repository URLs. The host must not begin with a dash, because Git would read
 * such a host as an option.
 */
const URLS = [
  /^https?:\/\/([^\s@/:]+@)?[\w[][^\s/@]*\/[^\s]+$/,
  /^ssh:\/\/([\w.-]+@)?[\w[][^\s/@]*\/[^\s]+$/,
  /^(\w[\w.-]*@)?\w[\w.-]*:(?!\/\/)[^\s:-][^\s]*$/,
];

/** @throws FleetError invalid */
export function checkRepoUrl(url: string): void {
  if (URLS.some((known) => known.test(url)) && !/\p{Cc}/u.test(url)) return;
  const isLogin = /^https?:\/\/[^/]*:[^/]*@/.test(url);
  throw new FleetError(
    "invalid",
    isLogin
      ? "an address must not contain a password: give it in a file, with --token-file"
      : `"${url}" is not a Git repository: write https://HOST/PATH or git@HOST:PATH`,
  );
}

export const isOverSsh = (url: string): boolean => !/^https?:/.test(url);

/** How many checks of a repository must be missed before users are warned. */
const MISSED_LOOKS = 3;
const MIN_SILENCE_MS = 30 * 60_000;

/** A problem of a repository or of one of its stacks, or a change that waits for approval. */
export interface RepoTrouble {
  readonly stack?: string;
  readonly text: string;
  /** Set for a change that waits for a person's approval, absent for a problem. */
  readonly waits?: true;
  /** Set if only the report to the Git server has failed. */
  readonly unreported?: true;
}

/**
 * Returns the problems of a repository and its stacks, and the changes that await approval. If no
 * manager has checked the repository for a long time, that is reported as a problem too, so that
 * deployments never stall unnoticed.
 */
export function repoTroubles(
  { Spec, Problem, LookedAt, CreatedAt, Stacks, Commit, ReportProblem }: Repo,
  nowMs: number,
): RepoTrouble[] {
  const found: RepoTrouble[] = [];
  const sinceMs = timeMs(LookedAt ?? CreatedAt);
  if (Problem !== undefined) found.push({ text: Problem });
  else if (nowMs - sinceMs > Math.max(MISSED_LOOKS * Spec.EveryMs, MIN_SILENCE_MS)) {
    found.push({ text: `no manager has checked it since ${new Date(sinceMs).toISOString()}` });
  }
  if (ReportProblem !== undefined && Spec.Report) {
    found.push({
      text: withCause("the status of commits is not reported", ReportProblem),
      unreported: true,
    });
  }
  for (const { Name: stack, Problem: text, Waiting, Planned } of Stacks) {
    if (text !== undefined) found.push({ stack, text });
    else if (Waiting && Planned === Commit) {
      found.push({ stack, text: "its changes wait for your approval", waits: true });
    }
  }
  return found;
}

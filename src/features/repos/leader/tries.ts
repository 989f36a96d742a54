import type { Repo } from "../repo.model.ts";
import { shortCommit } from "../repo_state.model.ts";

/** After this many leaders have ended during a commit's deployment, the commit may be the cause. */
const MAX_TRIES = 3;
const PAUSE_MINUTES = 10;

/** The number of leaders that began to deploy `commit` and did not finish. */
export const triesOf = ({ Commit, Tries = 0 }: Repo, commit: string): number =>
  Commit === commit ? Tries : 0;

/** Delays a commit that may end leaders, so that people can replace it or remove its repository. */
export class CommitPause {
  #begun: { readonly ms: number; readonly wish: string | undefined } | undefined;

  /**
   * Returns the repository's problem while `commit` must wait. A new request ends the pause; a
   * request that earlier leaders left behind does not.
   */
  reason(repo: Repo, commit: string, nowMs: number): string | undefined {
    const tries = triesOf(repo, commit);
    if (tries < MAX_TRIES) return undefined;
    const { ms, wish } = this.#begun ??= { ms: nowMs, wish: repo.Wish?.ID };
    const isRequested = repo.Wish !== undefined && repo.Wish.ID !== wish;
    if (isRequested || nowMs - ms >= PAUSE_MINUTES * 60_000) return undefined;
    const short = shortCommit(commit);
    return `the leader ended ${tries} times while it deployed commit ${short}, so the next try waits ${PAUSE_MINUTES} minutes: push a fix, or try now with fleet repo sync ${repo.Spec.Name}`;
  }
}

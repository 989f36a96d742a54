/** The loop that checks one Git repository, and begins a round of deployments for each new commit. */
import { kindOf, messageOf, withCause } from "@/src/base/errors.ts";
import type { Repo, RepoHead, RepoStack } from "../repo.model.ts";
import { accessTo } from "../core/access.ts";
import { RepoRound } from "./round.ts";
import { isRunning, type LeaderReposOptions, passes, type RepoJob } from "./tools.ts";
import { CommitPause, triesOf } from "./tries.ts";

/** Longest pause before the next check after a temporary failure. */
const RETRY_MS = 60_000;

/**
 * Polls one Git repository. When a user or a webhook requests a check through the store, also
 * checks the repository immediately.
 */
export class Follower {
  /**
   * True if a service, secret, config or network has changed since the deployed stacks were last
   * compared with their files in the repository.
   */
  isTouched = true;
  readonly #id: string;
  readonly #options: LeaderReposOptions;
  readonly #stopped = new AbortController();
  readonly #commitPause = new CommitPause();
  readonly #ended = Promise.withResolvers<void>();
  /** The id of the "check now" request that was pending in the store when the last check began. */
  #heard: string | undefined;
  #wake = () => {};
  #round: RepoRound | undefined;

  constructor(id: string, options: LeaderReposOptions) {
    this.#id = id;
    this.#options = options;
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#ended.promise;
  }

  /**
   * Checks the repository immediately if there is a new request to do so. `wish` is the id of the
   * pending request from a user or a webhook, if any.
   */
  hear(wish: string | undefined): void {
    if (this.#isNew(wish)) this.#wake();
  }

  async run(group: AbortSignal): Promise<void> {
    const signal = AbortSignal.any([group, this.#stopped.signal]);
    try {
      while (!signal.aborted) {
        const repo = this.#stored();
        if (!repo) return;
        this.#heard = repo.Wish?.ID;
        const isWell = await this.#check(repo, signal)
          .catch((error: unknown) => this.#noteUnstored(repo, error));
        await this.#pause(repo.Spec.EveryMs, isWell, signal);
      }
    } finally {
      await this.#round?.end();
      this.#ended.resolve();
    }
  }

  /** Checks the repository once. Returns false if it cannot be read, or its commit must wait. */
  async #check(repo: Repo, signal: AbortSignal): Promise<boolean> {
    if (repo.Spec.Paused) {
      await this.#endRoundOfPaused(repo);
      return true;
    }
    const head = await this.#readHead(repo, signal);
    if (!head) return false;
    // A person has paused or changed the repository meanwhile, which also asks for the next check.
    if (JSON.stringify(this.#stored()?.Spec) !== JSON.stringify(repo.Spec)) return true;

    const round = this.#round;
    const nowMs = this.#options.clock.now();
    const problem = round ? undefined : this.#commitPause.reason(repo, head.commit, nowMs);
    if (problem !== undefined) {
      await this.#recordProblem(repo, problem);
      return false;
    }
    if (round?.commit !== head.commit || asksForMore(repo, round)) {
      await this.#beginRound(repo, head, signal);
    } else if (!round.isOver) {
      // This commit is still being deployed. Do not interrupt the deployment: it notices failed
      // tasks only as long as it keeps waiting for them.
      round.wish = repo.Wish?.ID ?? round.wish;
    } else if (round.hasToRepeat || hasUndeployedStack(repo, round)) {
      await this.#beginRound(repo, head, signal);
    } else {
      await round.maybeReportAgain();
      await this.#recordDrift(repo, round, signal);
    }
    return true;
  }

  async #endRoundOfPaused(repo: Repo): Promise<void> {
    await this.#round?.end();
    this.#round = undefined;
    const looked = { id: repo.ID, state: { Tries: 0 }, ...doneWith(repo) };
    await this.#options.perform("repo.looked", looked);
  }

  /** Returns undefined, after recording why, if the repository cannot be read. */
  async #readHead(repo: Repo, signal: AbortSignal): Promise<RepoHead | undefined> {
    const { store, tools } = this.#options;
    try {
      return await tools.head(accessTo(store, repo), signal);
    } catch (error) {
      signal.throwIfAborted();
      await this.#recordProblem(repo, messageOf(error));
      return undefined;
    }
  }

  async #recordProblem(repo: Repo, problem: string): Promise<void> {
    const looked = { id: repo.ID, state: {}, problem, ...doneWith(repo) };
    await this.#options.perform("repo.looked", looked);
  }

  async #beginRound(
    repo: Repo,
    { commit, hostKeys }: RepoHead,
    signal: AbortSignal,
  ): Promise<void> {
    const { store, perform } = this.#options;
    const before = this.#round;
    const isSame = before?.commit === commit;
    // End the previous deployment without waiting for its tasks. The tasks of the old commit may
    // never converge, and the new commit may be the fix.
    await before?.end();
    signal.throwIfAborted();
    // Record the try before any file is read, in case this manager does not survive the commit.
    const state = {
      Commit: commit,
      Tries: isSame ? triesOf(repo, commit) || 1 : triesOf(repo, commit) + 1,
      ...(hostKeys === undefined ? {} : { HostKeys: hostKeys }),
    };
    const problem = isSame && repo.Problem !== undefined ? { problem: repo.Problem } : {};
    await perform("repo.looked", { id: repo.ID, state, ...problem });
    const tried = { ...repo, ...state };
    const access = accessTo(store, tried);
    this.#round = new RepoRound(tried, { ...this.#options, access, leading: signal, before });
  }

  /** Records which stacks a user has changed or removed directly in the cluster, bypassing Git. */
  async #recordDrift(repo: Repo, round: RepoRound, leading: AbortSignal): Promise<void> {
    const { store, perform } = this.#options;
    const told = round.problem === undefined ? {} : { problem: round.problem };
    let stacks: RepoStack[] = [];
    let gone: string[] = [];
    if (this.isTouched) {
      this.isTouched = false;
      gone = repo.Stacks
        .filter(({ Name, Folder }) => Folder === undefined && !isRunning(store, Name))
        .map(({ Name }) => Name);
      stacks = await this.#driftedStacks(repo, round, leading);
    }
    const looked = { id: repo.ID, state: {}, stacks, gone, ...told, ...doneWith(repo) };
    await perform("repo.looked", looked);
  }

  /** The deployed stacks whose differences from their files are not the recorded ones. */
  async #driftedStacks(
    repo: Repo,
    { commit, found }: RepoRound,
    leading: AbortSignal,
  ): Promise<RepoStack[]> {
    const job = {
      access: accessTo(this.#options.store, repo),
      repo: repo.Spec.Name,
      commit,
      leading,
      rules: repo.Spec.Rules,
      prune: false,
      all: false,
    };
    const stacks: RepoStack[] = [];
    for (const stack of found) {
      leading.throwIfAborted();
      const known = repo.Stacks.find(({ Name }) => Name === stack.name);
      if (!known || known.Commit !== commit || known.Problem !== undefined) continue;
      const lines = await this.#differences({ ...job, stack });
      if (!lines || lines.join("\n") === (known.Changed ?? []).join("\n")) continue;
      const { Changed: _, ...rest } = known;
      stacks.push(lines.length > 0 ? { ...rest, Changed: lines } : rest);
    }
    return stacks;
  }

  /** How a stack differs from its files. Undefined after a temporary failure. */
  #differences(job: RepoJob): Promise<readonly string[] | undefined> {
    return this.#options.tools.plan(job, false).catch((error: unknown) => {
      this.isTouched = true;
      // The same files were deployed, so a refusal means that the cluster has changed.
      const isRefused = !passes(error) || kindOf(error) === "conflict";
      return isRefused ? [withCause("its files no longer fit the cluster", error)] : undefined;
    });
  }

  #noteUnstored(repo: Repo, error: unknown): false {
    this.#options.logger.log("debug", "the result of a repository's check was not stored", {
      repo: repo.Spec.Name,
      error: messageOf(error),
    });
    this.isTouched = true;
    return false;
  }

  /** Waits for the next check. A new request ends the wait, and the round's end can shorten it. */
  #pause(everyMs: number, isWell: boolean, signal: AbortSignal): Promise<void> {
    if (signal.aborted || this.#isNew(this.#stored()?.Wish?.ID)) return Promise.resolve();
    const { clock } = this.#options;
    const retryMs = Math.min(everyMs, RETRY_MS);
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancels: (() => void)[] = [];
    const wake = () => {
      for (const cancel of cancels) cancel();
      signal.removeEventListener("abort", wake);
      resolve();
    };
    cancels.push(clock.after(isWell ? everyMs : retryMs, wake));
    this.#wake = wake;
    signal.addEventListener("abort", wake, { once: true });
    const round = this.#round;
    void round?.over.then(() => {
      if (this.#wake !== wake || signal.aborted) return;
      const delayMs = this.#delayAfter(round, isWell, retryMs);
      if (delayMs !== undefined) cancels.push(clock.after(delayMs, wake));
    });
    return promise;
  }

  /** How soon after the end of a round the next check is due. Undefined for the usual time. */
  #delayAfter(round: RepoRound, isWell: boolean, retryMs: number): number | undefined {
    // Storing the round's results clears the "check now" request that the round handled. So if the
    // results were stored and a request is still pending, it is a new request: handle it at once.
    const isRequested = this.#stored()?.Wish !== undefined;
    if (isRequested && isWell && round.isStored) return 0;
    return isRequested || round.hasToRepeat ? retryMs : undefined;
  }

  #stored(): Repo | undefined {
    return this.#options.store.get("repo", this.#id);
  }

  #isNew(wish: string | undefined): boolean {
    return wish !== undefined && wish !== this.#heard;
  }
}

/** The field of `repo.looked` that clears the pending request. */
const doneWith = ({ Wish }: Repo): { readonly done?: string } => Wish ? { done: Wish.ID } : {};

/** Whether a new request asks for more of the round's commit than the round does. */
function asksForMore({ Wish, Stacks }: Repo, round: RepoRound): boolean {
  if (Wish === undefined || Wish.ID === round.wish) return false;
  if (Wish.All === true && (round.isOver || !round.isAll)) return true;
  return Stacks.some(({ Name, Waiting, Approved }) =>
    Waiting && Approved === round.commit && !round.approved.has(Name)
  );
}

/** Whether a stack of the round has failed and was never deployed. Its obstacle may be gone. */
const hasUndeployedStack = ({ Stacks }: Repo, { found }: RepoRound): boolean =>
  Stacks.some(({ Name, Commit, Problem }) =>
    Problem !== undefined && Commit === undefined && found.some(({ name }) => name === Name)
  );

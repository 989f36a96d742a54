import { kindOf, messageOf } from "@/src/base/errors.ts";
import type { Group } from "@/src/base/group.ts";
import type { Repo, RepoStack } from "../model/repo.ts";
import { accessTo } from "../core/access.ts";
import { RepoRound } from "./round.ts";
import { isRunning, type LeaderReposOptions, passes, type RepoTools } from "./tools.ts";
import { CommitPause, triesOf } from "./tries.ts";

/** Longest pause before the next check after a temporary failure. */
const RETRY_MS = 60_000;

/** Checks all Git repositories in the store regularly, and deploys their stacks. */
export function startRepos(group: Group, options: LeaderReposOptions): void {
  const { store, tools } = options;
  const followers = new Map<string, Follower>();
  const tidy = () => {
    tools.keepOnly([...store.all("repo")].map(({ ID }) => ID)).catch(() => {
      // Ignore the error: leftover files only waste disk space, and the next leader tries again.
    });
  };
  const follow = () => {
    for (const [id, follower] of followers) {
      if (store.get("repo", id)) continue;
      followers.delete(id);
      void follower.stop().then(tidy);
    }
    for (const { ID, Wish } of store.all("repo")) {
      const known = followers.get(ID);
      if (known) known.hear(Wish?.ID);
      else {
        const follower = new Follower(ID, options);
        followers.set(ID, follower);
        group.go(`repository ${ID}`, (signal) => follower.run(signal));
      }
    }
  };
  const touch = () => {
    for (const follower of followers.values()) follower.isTouched = true;
  };
  const subscriptions = [
    store.onApply(follow, ["repo"]),
    store.onApply(touch, ["service", "secret", "config", "network"]),
  ];
  for (const unsubscribe of subscriptions) {
    group.signal.addEventListener("abort", unsubscribe, { once: true });
  }
  tidy();
  follow();
}

/**
 * Polls one Git repository. When a user or a webhook requests a check through the store, also
 * checks the repository immediately.
 */
class Follower {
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
    if (wish !== undefined && wish !== this.#heard) this.#wake();
  }

  async run(group: AbortSignal): Promise<void> {
    const signal = AbortSignal.any([group, this.#stopped.signal]);
    try {
      while (!signal.aborted) {
        const repo = this.#options.store.get("repo", this.#id);
        if (!repo) return;
        this.#heard = repo.Wish?.ID;
        const isWell = await this.#look(repo, signal).catch((error: unknown) => {
          this.#options.logger.log("debug", "the result of a repository's check was not stored", {
            repo: repo.Spec.Name,
            error: messageOf(error),
          });
          this.isTouched = true;
          return false;
        });
        const { EveryMs } = repo.Spec;
        await this.#pause(EveryMs, isWell, signal);
      }
    } finally {
      await this.#round?.end();
      this.#ended.resolve();
    }
  }

  #pause(everyMs: number, isWell: boolean, signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#options;
    const retryMs = Math.min(everyMs, RETRY_MS);
    const wish = store.get("repo", this.#id)?.Wish?.ID;
    if (signal.aborted || (wish !== undefined && wish !== this.#heard)) return Promise.resolve();
    return new Promise((resolve) => {
      const cancels: (() => void)[] = [];
      const go = () => {
        for (const cancel of cancels) cancel();
        signal.removeEventListener("abort", go);
        resolve();
      };
      cancels.push(clock.after(isWell ? everyMs : retryMs, go));
      this.#wake = go;
      signal.addEventListener("abort", go, { once: true });
      const round = this.#round;
      void round?.over.then(() => {
        if (this.#wake !== go || signal.aborted) return;
        // The deployment round is over. Storing the round's results clears the "check now" request
        // that the round handled. So if the results were stored and a request is still pending, it
        // is a new request: handle it at once.
        const isHeard = store.get("repo", this.#id)?.Wish !== undefined;
        if (isHeard && isWell && round.isStored) cancels.push(clock.after(0, go));
        else if (isHeard || round.hasToRepeat) cancels.push(clock.after(retryMs, go));
      });
    });
  }

  /** Checks the repository once. Returns false if it cannot be read, or its commit must wait. */
  async #look(repo: Repo, signal: AbortSignal): Promise<boolean> {
    const { store, tools, perform, clock } = this.#options;
    const { ID: id, Wish, Stacks } = repo;
    const done = Wish ? { done: Wish.ID } : {};
    if (repo.Spec.Paused) {
      await this.#round?.end();
      this.#round = undefined;
      await perform("repo.looked", { id, state: { Tries: 0 }, ...done });
      return true;
    }
    let head: Awaited<ReturnType<RepoTools["head"]>>;
    try {
      head = await tools.head(accessTo(store, repo), signal);
    } catch (error) {
      signal.throwIfAborted();
      await perform("repo.looked", { id, state: {}, problem: messageOf(error), ...done });
      return false;
    }
    // A person has paused or changed the repository meanwhile, which also asks for the next check.
    if (JSON.stringify(store.get("repo", id)?.Spec) !== JSON.stringify(repo.Spec)) return true;
    const { commit, hostKeys } = head;
    const round = this.#round;
    const paused = round ? undefined : this.#commitPause.reason(repo, commit, clock.now());
    if (paused !== undefined) {
      await perform("repo.looked", { id, state: {}, problem: paused, ...done });
      return false;
    }
    const isSame = round?.commit === commit;
    const wantsMore = Wish !== undefined && Wish.ID !== round?.wish &&
      ((Wish.All === true && (round?.isOver !== false || !round.isAll)) ||
        Stacks.some(({ Name, Waiting, Approved }) =>
          Waiting && Approved === commit && !round?.approved.has(Name)
        ));
    if (isSame && !wantsMore) {
      if (!round.isOver) {
        // This commit is still being deployed. Do not interrupt the deployment: it notices failed
        // tasks only as long as it keeps waiting for them.
        round.wish = Wish?.ID ?? round.wish;
        return true;
      }
      const mayWorkNow = Stacks.some(({ Name, Commit, Problem }) =>
        Problem !== undefined && Commit === undefined &&
        round.found.some(({ name }) => name === Name)
      );
      if (!round.hasToRepeat && !mayWorkNow) {
        await round.maybeReportAgain();
        await this.#compare(repo, round, done, signal);
        return true;
      }
    }
    // End the previous deployment without waiting for its tasks. The tasks of the old commit may
    // never converge, and the new commit may be the fix.
    await round?.end();
    signal.throwIfAborted();
    // Record the try before any file is read, in case this manager does not survive the commit.
    const Tries = isSame ? triesOf(repo, commit) || 1 : triesOf(repo, commit) + 1;
    const state = {
      Commit: commit,
      Tries,
      ...(hostKeys === undefined ? {} : { HostKeys: hostKeys }),
    };
    const problem = isSame && repo.Problem !== undefined ? { problem: repo.Problem } : {};
    await perform("repo.looked", { id, state, ...problem });
    const access = accessTo(store, { ...repo, ...state });
    const options = { ...this.#options, access, leading: signal, before: round };
    this.#round = new RepoRound({ ...repo, ...state }, options);
    return true;
  }

  /** Records which stacks a user has changed or removed directly in the cluster, bypassing Git. */
  async #compare(
    repo: Repo,
    { commit, found, problem }: RepoRound,
    done: { readonly done?: string },
    leading: AbortSignal,
  ): Promise<void> {
    const { store, tools, perform } = this.#options;
    const stacks: RepoStack[] = [];
    const gone: string[] = [];
    if (this.isTouched) {
      this.isTouched = false;
      for (const { Name, Folder } of repo.Stacks) {
        if (Folder === undefined && !isRunning(store, Name)) gone.push(Name);
      }
      const job = { access: accessTo(store, repo), repo: repo.Spec.Name, commit, leading };
      for (const stack of found) {
        leading.throwIfAborted();
        const known = repo.Stacks.find(({ Name }) => Name === stack.name);
        if (!known || known.Commit !== commit || known.Problem !== undefined) continue;
        const lines = await tools.plan({
          ...job,
          stack,
          rules: repo.Spec.Rules,
          newRules: repo.Spec.NewRules,
          prune: false,
          all: false,
        }, false)
          .catch((error: unknown) => {
            this.isTouched = true;
            // The same files were deployed, so a refusal means that the cluster has changed.
            const isRefused = !passes(error) || kindOf(error) === "conflict";
            return isRefused
              ? [`its files no longer fit the cluster: ${messageOf(error)}`]
              : undefined;
          });
        if (!lines || lines.join("\n") === (known.Changed ?? []).join("\n")) continue;
        const { Changed: _, ...rest } = known;
        stacks.push(lines.length > 0 ? { ...rest, Changed: lines } : rest);
      }
    }
    const told = problem === undefined ? {} : { problem };
    await perform("repo.looked", { id: repo.ID, state: {}, stacks, gone, ...told, ...done });
  }
}

import { messageOf, withCause } from "@/src/base/errors.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import { timeText } from "@/src/model/meta.ts";
import { accessTo } from "../core/access.ts";
import {
  type FoundStack,
  MAX_STACKS,
  type Repo,
  type RepoAccess,
  type RepoStack,
} from "../repo.model.ts";
import {
  type CommitResult,
  foreignService,
  isRunning,
  type LeaderReposOptions,
  passes,
  type RepoJob,
} from "./tools.ts";

/**
 * Maximum number of stacks that are updated concurrently. A stack stops counting towards the limit
 * once its changes are made and it only waits for its tasks.
 */
const MAX_AT_ONCE = 4;

interface RoundOptions extends LeaderReposOptions {
  readonly access: RepoAccess;
  /** Aborted when this manager no longer leads, or the repository is removed. */
  readonly leading: AbortSignal;
  /** The repository's previous round, if any. */
  readonly before: RepoRound | undefined;
}

/** Deploys the stacks of one commit, in the background. */
export class RepoRound {
  readonly commit: string;
  /** ID of the newest request, from a user or a webhook, that this round handles. */
  wish: string | undefined;
  /** The stacks for which a user has approved this commit's changes. */
  readonly approved: ReadonlySet<string>;
  found: readonly FoundStack[] = [];
  isOver = false;
  /** False if a result could not be written to the store. */
  isStored = true;
  readonly isAll: boolean;
  /** Folders that have a compose file, but are inside the folder of another stack. */
  #inner: readonly string[] = [];
  /**
   * True if a failure in this round may be temporary. The next check of the repository must then
   * deploy this commit again.
   */
  hasToRepeat = false;
  /** A problem that concerns the whole repository, not a single stack. */
  problem: string | undefined;
  readonly over: Promise<void>;
  readonly #options: RoundOptions;
  readonly #repo: Repo;
  readonly #enough = new AbortController();
  /** The last status that was reported for this commit; empty before the first report. */
  #told = "";

  /** `repo` is the repository's record, with the commit to deploy. */
  constructor(repo: Repo, options: RoundOptions) {
    const { before, leading, logger } = options;
    this.#options = options;
    this.#repo = repo;
    this.commit = repo.Commit ?? "";
    this.wish = repo.Wish?.ID;
    this.isAll = repo.Wish?.All === true;
    const agreed = repo.Stacks.filter(({ Approved }) => Approved === this.commit);
    this.approved = new Set(agreed.map(({ Name }) => Name));
    if (before?.commit === this.commit) this.#told = before.#told;
    this.over = this.#run(AbortSignal.any([leading, this.#enough.signal])).catch(async (error) => {
      this.hasToRepeat = true;
      this.isStored = false;
      this.problem = withCause("the result of its deployment was not stored", error);
      // If no write succeeds, `repoTroubles` notices the missing checks.
      await this.#record({}).catch(() =>
        logger.log("debug", "a deployment from Git was not stored", {
          repo: repo.Spec.Name,
          error: messageOf(error),
        })
      );
    }).finally(() => this.isOver = true);
  }

  /**
   * Ends the round early: begins no further deployment, and stops waiting for tasks. Deployments
   * that have begun are still completed.
   */
  async end(): Promise<void> {
    this.#enough.abort();
    await this.over;
  }

  /** Repeats a report that has failed, also under an earlier leader. */
  async maybeReportAgain(): Promise<void> {
    if (this.#options.store.get("repo", this.#repo.ID)?.ReportProblem !== undefined) {
      await this.#conclude();
    }
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { tools, access } = this.#options;
    try {
      const { Name } = this.#repo.Spec;
      const { stacks, inner } = await tools.checkout(access, Name, this.commit, signal);
      this.found = stacks;
      this.#inner = inner;
    } catch (error) {
      if (signal.aborted) return;
      this.hasToRepeat = passes(error);
      this.problem = messageOf(error);
      await this.#conclude();
      return await this.#record({ done: true });
    }
    const count = this.found.length;
    if (count > MAX_STACKS) {
      this.problem =
        `the repository has ${count} stacks, and fleet follows at most ${MAX_STACKS}: add it again with the folder of some of them, --path`;
      await this.#conclude();
      return await this.#record({ done: true });
    }
    // Remove old stacks first: a renamed stack needs the ports that are still published under its
    // old name.
    await this.#removeGone(signal);
    const due = this.found.filter((stack) => this.#isDue(stack));
    const hasWork = due.length > 0;
    // Skip this initial "pending" report if any stack needs approval. In that case the round's
    // final status is also "pending", and GitLab rejects a second "pending" for the same commit.
    if (hasWork && this.#told === "" && due.every(({ name }) => this.#mayChange(name))) {
      await this.#report({ state: "pending", text: "the stacks are being deployed" });
    }
    await this.#deployAll(due, signal);
    if (signal.aborted) return;
    await this.#record({ done: true });
    // A problem of the whole repository changes the status, both when it begins and when it ends.
    const isNews = hasWork || (this.problem ?? this.#repo.Problem) !== undefined;
    await (isNews ? this.#conclude() : this.maybeReportAgain());
  }

  /**
   * Deploys the stacks in `due`.
   * @throws the first error from storing a result, but only after all started deployments have
   * ended
   */
  async #deployAll(due: readonly FoundStack[], signal: AbortSignal): Promise<void> {
    const failures: unknown[] = [];
    const begun: Promise<void>[] = [];
    const one = async (stack: FoundStack, changed: () => void) => {
      try {
        await this.#record({ stacks: [await this.#deploy(stack, signal, changed)] });
      } catch (error) {
        failures.push(error);
      }
      changed();
    };
    await runPool(due, { limit: MAX_AT_ONCE, signal }, async (stack) => {
      if (failures.length > 0) return;
      await new Promise<void>((changed) => begun.push(one(stack, changed)));
    });
    await Promise.all(begun);
    if (failures.length > 0) throw failures[0];
  }

  async #record(
    { done = false, ...what }: {
      readonly stacks?: readonly RepoStack[];
      readonly gone?: readonly string[];
      readonly done?: boolean;
      readonly state?: Pick<Repo, "ReportProblem">;
    },
  ): Promise<void> {
    // Record nothing if this manager no longer leads: the new leader may already have recorded a
    // newer result.
    this.#options.leading.throwIfAborted();
    await this.#options.perform("repo.looked", {
      id: this.#repo.ID,
      state: done ? { Tries: 0 } : {},
      ...what,
      ...(this.problem === undefined ? {} : { problem: this.problem }),
      ...(done && this.wish !== undefined ? { done: this.wish } : {}),
    });
  }

  #known(name: string): RepoStack | undefined {
    return this.#options.store.get("repo", this.#repo.ID)?.Stacks.find((one) => one.Name === name);
  }

  #isDue({ name, folder }: FoundStack): boolean {
    const known = this.#known(name);
    return this.#repo.Wish?.All === true || known?.Commit !== this.commit ||
      known.Folder !== folder || (known.Waiting !== undefined && this.approved.has(name));
  }

  #mayChange(name: string): boolean {
    return !this.#repo.Spec.Approve || this.approved.has(name);
  }

  /**
   * Returns the `Approved` field for a stack's record. Returns an empty object unless a user has
   * approved this commit's changes to the stack.
   */
  #agreed(name: string): Pick<RepoStack, "Approved"> {
    return this.approved.has(name) ? { Approved: this.commit } : {};
  }

  async #deploy(
    stack: FoundStack,
    signal: AbortSignal,
    changed: () => void,
  ): Promise<RepoStack> {
    const { tools, clock, store, access, leading } = this.#options;
    const { Spec, Wish } = this.#repo;
    const { name: Name, folder: Folder } = stack;
    const { Own, Commit, At } = this.#known(Name) ?? {};
    const wasRunning = isRunning(store, Name);
    const own = (isOwn: boolean) => isOwn ? { Own: true } : {};
    const last = { ...(Commit === undefined ? {} : { Commit }), ...(At ? { At } : {}) };
    const here = { Name, Folder, ...this.#agreed(Name) };
    const tried = { ...here, Commit: this.commit, At: timeText(clock.now()) };
    if (stack.problem !== undefined) {
      return { ...tried, ...own(Own === true), Problem: stack.problem };
    }
    const owner = this.#takenBy(Name);
    if (owner !== undefined) {
      // Another repository owns the stack. Retry at the next check, in case the stack is being
      // moved from that repository to this one.
      this.hasToRepeat = true;
      return { ...here, Problem: owner };
    }
    const job: RepoJob = {
      access,
      leading,
      repo: Spec.Name,
      commit: this.commit,
      stack,
      prune: Spec.Prune === true,
      rules: Spec.Rules,
      all: Wish?.All === true,
    };
    try {
      if (!this.#mayChange(Name)) {
        const Waiting = await tools.plan(job, true);
        if (Waiting.length === 0) return { ...tried, ...own(true) };
        return { ...here, ...own(Own === true), ...last, Waiting, Planned: this.commit };
      }
      const Problem = await tools.deploy(job, signal, changed);
      // The wait for the tasks was aborted, so the result is unknown.
      if (signal.aborted) return { ...here, ...own(true), ...last };
      return { ...tried, ...own(true), ...(Problem === undefined ? {} : { Problem }) };
    } catch (error) {
      const now = own(Own === true || (!wasRunning && isRunning(store, Name)));
      const Problem = messageOf(error);
      if (signal.aborted) return { ...here, ...now, ...last };
      if (!passes(error)) return { ...tried, ...now, Problem };
      this.hasToRepeat = true;
      // Do not record the commit, so that the next check deploys the stack again.
      return { ...here, ...now, Problem };
    }
  }

  /**
   * Returns an error message if another repository owns the stack `name`. This keeps two
   * repositories that define the same stack from overwriting each other's deployment. The owner is
   * the repository that has deployed the stack. If both or neither have deployed it, the owner is
   * the older repository.
   */
  #takenBy(name: string): string | undefined {
    const isOwn = this.#known(name)?.Own === true;
    const other = [...this.#options.store.all("repo")].find(({ ID, Stacks, CreatedAt }) => {
      const one = Stacks.find(({ Name, Folder }) => Name === name && Folder !== undefined);
      if (ID === this.#repo.ID || !one) return false;
      return (one.Own === true) === isOwn ? CreatedAt < this.#repo.CreatedAt : one.Own === true;
    });
    return other && `the stack ${name} comes from the repo ${other.Spec.Name} already`;
  }

  /**
   * Removes the stacks that were deleted from the repository. If such a stack has to keep running,
   * records the reason instead.
   */
  async #removeGone(signal: AbortSignal): Promise<void> {
    const { store, tools, leading } = this.#options;
    const { ID: id, Spec } = this.#repo;
    const here = new Set(this.found.map(({ name }) => name));
    const gone = (store.get("repo", id)?.Stacks ?? []).filter(({ Name }) => !here.has(Name));
    if (here.size === 0) {
      const where = Spec.Path === undefined ? "the repository" : `the folder ${Spec.Path}`;
      this.problem = `${where} has no compose file${
        gone.length > 0 ? "; nothing was removed" : ""
      }`;
      return;
    }
    for (const { Name, Folder, Own, Commit, At } of gone) {
      if (signal.aborted) return;
      const isOthers = [...store.all("repo")].some(({ ID, Stacks }) =>
        ID !== id && Stacks.some((one) => one.Name === Name && one.Folder !== undefined)
      );
      const last = { ...(Commit ? { Commit } : {}), ...(At ? { At } : {}) };
      const rest = { Name, ...this.#agreed(Name), ...last, Own: true };
      let left: RepoStack | undefined;
      const foreign = foreignService(store, Name, Spec.Name);
      if (Own && !isOthers && isRunning(store, Name)) {
        if (Folder !== undefined && this.#inner.includes(Folder)) {
          const Problem =
            `its folder ${Folder} is inside another stack's folder now, so it is no longer deployed`;
          left = { ...rest, Folder, Problem };
        } else if (!Spec.Prune) {
          const Problem = `it has left the repository and still runs: fleet stack rm ${Name}`;
          left = { ...rest, Problem };
        } else if (foreign !== undefined) {
          const Problem =
            `it has left the repository, but its service ${foreign} did not come from there: fleet stack rm ${Name}`;
          left = { ...rest, Problem };
        } else if (!this.#mayChange(Name)) {
          left = { ...rest, Waiting: [`stack ${Name}: is removed`], Planned: this.commit };
        } else {
          const job = { repo: Spec.Name, commit: this.commit, leading };
          left = await tools.removeStack(job, Name).then(() => undefined, (error: unknown) => {
            this.hasToRepeat = true;
            return { ...rest, Problem: messageOf(error) };
          });
        }
      }
      await this.#record(left ? { stacks: [left] } : { gone: [Name] });
    }
  }

  /**
   * Reports one status for the commit. It covers all stacks, including those that an earlier round
   * has deployed.
   */
  async #conclude(): Promise<void> {
    const { store } = this.#options;
    const here = new Set(this.found.map(({ name }) => name));
    const results = (store.get("repo", this.#repo.ID)?.Stacks ?? [])
      .filter(({ Name, Waiting }) => here.has(Name) || Waiting);
    const names = (some: readonly RepoStack[]) => some.map(({ Name }) => Name).sort().join(", ");
    const failed = results.filter(({ Problem }) => Problem !== undefined);
    const waiting = results.filter(({ Waiting }) => Waiting);
    if (this.problem !== undefined) {
      await this.#report({
        state: "failure",
        text: "the commit was not deployed: see fleet repo ls",
      });
    } else if (failed.length > 0) {
      await this.#report({ state: "failure", text: `failed: ${names(failed)}` });
    } else if (waiting.length > 0) {
      await this.#report({ state: "pending", text: `waits for approval: ${names(waiting)}` });
    } else await this.#report({ state: "success", text: `deployed: ${names(results)}` });
  }

  async #report(result: CommitResult): Promise<void> {
    const { tools, store } = this.#options;
    const said = `${result.state} ${result.text}`;
    // The token may have changed since the round began.
    const repo = store.get("repo", this.#repo.ID);
    if (!repo?.Spec.Report || (this.#told === said && repo.ReportProblem === undefined)) return;
    this.#told = said;
    const ReportProblem = await tools.report(repo, accessTo(store, repo), this.commit, result).then(
      () => "",
      messageOf,
    );
    if (ReportProblem !== (repo.ReportProblem ?? "")) {
      await this.#record({ state: { ReportProblem } });
    }
  }
}

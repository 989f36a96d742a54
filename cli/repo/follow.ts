import { type ListedRepo, stackState } from "@/src/features/repos/repo_state.model.ts";
import { segment } from "@/src/client/query.ts";
import type { VerbContext } from "../verb.ts";
import { awaitJob, type Followed, followJob } from "../jobs/follow.ts";
import type { JobName } from "@/src/model/job.ts";
import type { DeploymentRecord } from "@/src/features/stacks/overview/listed_stack.model.ts";

/** Long enough to deploy three stacks, each of which may take 10 minutes before it times out. */
const TIMEOUT_MS = 30 * 60_000;

/**
 * Waits until the leader has read the repository and deployed its stacks, and prints the result of
 * each stack.
 * @returns the exit code
 */
export async function followRepo(
  context: VerbContext,
  name: string,
  signal?: AbortSignal,
): Promise<number> {
  const { client, env, print, warn } = context;
  let jobs: JobName[] = [];
  const told = new Map<string, string>();
  const until = env.now() + TIMEOUT_MS;
  const poll: Followed<number>["poll"] = async (signal) => {
    const repo = await client.get<ListedRepo>(`/fleet/repos/${segment(name)}`, { signal });
    jobs = [];
    const isOver = !repo.Wish;
    for (const stack of repo.Stacks) {
      const line = stackState(repo, stack.Name);
      if (line === "is being deployed") jobs.push({ Kind: "deployment", Stack: stack.Name });
      if (line === "is being deployed" || told.get(stack.Name) === line) continue;
      if (!isOver && stack.Commit !== repo.Commit) continue;
      told.set(stack.Name, line);
      print(`${stack.Name}: ${line}`);
    }
    if (isOver) {
      await printWarnings({ client, warn }, repo);
      if (repo.Problem !== undefined) warn(repo.Problem);
      for (const { text, unreported } of repo.Troubles) if (unreported) warn(text);
      const isBad = repo.Problem !== undefined || repo.Stacks.some(({ Problem }) => Problem);
      return { result: isBad ? 1 : 0 };
    }
    if (env.now() > until) {
      warn(`The deployment takes long, and continues in the background: fleet repo ls`);
      return { result: 1 };
    }
    return "runs";
  };
  const job = { title: `deployment from ${name}`, poll, jobs: () => jobs };
  return await (signal ? awaitJob(context, job, signal) : followJob(context, job));
}

/** Prints the warnings of each stack's last deployment. */
async function printWarnings(
  { client, warn }: Pick<VerbContext, "client" | "warn">,
  { Warned = [] }: ListedRepo,
): Promise<void> {
  for (const { Stack, Version } of Warned) {
    const path = `/fleet/stacks/${segment(Stack)}/versions/${Version}/record`;
    const { Warnings } = await client.get<DeploymentRecord>(path);
    for (const warning of Warnings) warn(`${Stack}: ${warning}`);
  }
}

import { resolve } from "node:path";
import type { ApiClient } from "@/src/client/client.ts";
import { isFleetRoute } from "@/src/api/front/route_choice.ts";
import { BuildOutput } from "../adapters/builds.ts";
import { RepoFiles } from "../adapters/repo_files.ts";
import { FleetError, kindOf, messageOf } from "@/src/base/errors.ts";
import { withoutValues } from "@/src/core/stack/yaml/without_values.ts";
import type { FoundStacks, Repo, RepoAccess } from "../repo.model.ts";
import { rulesFor } from "../core/rules.ts";
import { shortCommit } from "../repo_state.model.ts";
import { passes, type RepoJob, type RepoTools } from "../leader/tools.ts";
import { fileReader } from "@/src/wiring/file_reader.ts";
import type { Host } from "@/src/features/node_part.ts";
import type { readRepoStack } from "./repo_stack.ts";
import { filterValues } from "@/src/base/records.ts";
import { BuildLog } from "@/src/core/stack/build/build_log.ts";
import {
  deploymentSource,
  recordAborted,
  stackDetails,
  submit,
} from "@/src/features/stacks/deploy/deployments.client.ts";
import { updateSource } from "@/src/features/updates/job/update_source.client.ts";
import type { DeployAnswer } from "@/src/features/stacks/request/request.model.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import { resultText } from "@/src/features/updates/job/model/update_texts.ts";
import { untilEnded } from "@/src/client/until_ended.ts";

declare module "@/src/wiring/file_reader.ts" {
  interface ReaderJobs {
    readRepoStack: typeof readRepoStack;
  }
}

/**
 * Deploys from Git as the command line does: it reads the files, builds, submits and follows. Its
 * requests go to the agent's API as a user named after the repository.
 */
export class OwnRepos implements RepoTools {
  readonly #api: Host["api"];
  readonly #folder: string;
  readonly #host: string;
  readonly #env: Host["env"];

  constructor({ options: { dataDir, socket }, env, api }: Host) {
    this.#api = api;
    this.#folder = `${resolve(dataDir)}/repos`;
    this.#host = `unix://${socket}`;
    this.#env = env;
  }

  async head(access: RepoAccess, signal: AbortSignal) {
    const { newestCommit } = await import("../adapters/git.ts");
    return await newestCommit(access, signal);
  }

  async checkout(
    access: RepoAccess,
    repo: string,
    commit: string,
    signal: AbortSignal,
  ): Promise<FoundStacks> {
    const { checkOut } = await import("../adapters/git.ts");
    const { stackFolders } = await import("../adapters/stack_folders.ts");
    const paths = await checkOut(access, commit, this.#filesOf(access), signal);
    return stackFolders(paths, { repo, path: access.path });
  }

  async plan(job: RepoJob, builds: boolean): Promise<readonly string[]> {
    const client = await this.#client(job);
    const { answer, built } = await this.#submit(client, job, job.leading, true).finally(
      client.close,
    );
    const lines = built.map((key) =>
      `service ${stackService(job.stack.name, key)}: its image is built`
    );
    return [...builds ? lines : [], ...answer.Plan.Changes];
  }

  async deploy(
    job: RepoJob,
    enough: AbortSignal,
    changed: () => void,
  ): Promise<string | undefined> {
    enough.throwIfAborted();
    const client = await this.#client(job);
    try {
      const { answer } = await this.#submit(client, job, enough, false);
      changed();
      const env = { now: Date.now, sleep: this.#env.sleep };
      if (answer.Update !== undefined) {
        // A newer commit must wait, because the stack takes no deployment meanwhile.
        const source = updateSource(client, { stack: job.stack.name, id: answer.Update });
        const result = await untilEnded(source, env, job.leading);
        return result.Outcome === "updated" ? undefined : resultText(result);
      }
      const { Result, Reason } = await untilEnded(
        deploymentSource({ client, env }, answer.Deployment!),
        env,
        enough,
      );
      if (Result === "cancelled") return "its deployment was cancelled";
      return Result === "failed"
        ? Reason?.replaceAll("\n", "; ") || "it did not converge"
        : answer.Unconfirmed;
    } finally {
      client.close();
    }
  }

  async removeStack(job: Pick<RepoJob, "repo" | "commit" | "leading">, stack: string) {
    const client = await this.#client(job);
    try {
      await client.remove(`/fleet/stacks/${encodeURIComponent(stack)}`);
    } catch (error) {
      // Ignore `not-found`: somebody has removed the stack in the meantime.
      if (kindOf(error) !== "not-found") throw error;
    } finally {
      client.close();
    }
  }

  async report(
    { Spec }: Repo,
    { secrets, authorities }: RepoAccess,
    commit: string,
    result: Parameters<RepoTools["report"]>[3],
  ): Promise<void> {
    const { reportCommit } = await import("../adapters/commit_status.ts");
    await reportCommit(Spec, secrets.Token?.trim() ?? "", commit, result, authorities);
  }

  async keepOnly(ids: readonly string[]): Promise<void> {
    const names = new Set(ids.flatMap((id) => [id, `${id}.git`]));
    const found = await Array.fromAsync(Deno.readDir(this.#folder)).catch(() => []);
    for (const { name } of found) {
      if (!names.has(name)) await Deno.remove(`${this.#folder}/${name}`, { recursive: true });
    }
  }

  #filesOf({ id }: RepoAccess): string {
    return `${this.#folder}/${id}`;
  }

  /** `built` has the keys of the services with `build:`. */
  async #submit(
    client: ApiClient,
    job: RepoJob,
    signal: AbortSignal,
    DryRun: boolean,
  ): Promise<{ answer: DeployAnswer; built: string[] }> {
    const { access, stack, prune: Prune, all, repo: Repo } = job;
    const [log, output] = [new BuildLog(), new BuildOutput()];
    const root = await Deno.realPath(this.#filesOf(access));
    const Warnings: string[] = [];
    // A text that does not parse gets no place in the record, because it may have secrets.
    let File = "";
    let isQuoting = false;
    try {
      const rules = job.rules ?? rulesFor(await stackDetails(client, stack.name));
      const place = { root, stack, rules, ageKey: access.secrets.AgeKey };
      const read = await fileReader.run({ name: access.id, signal }, "readRepoStack", place);
      File = read.aborted;
      Warnings.push(...read.request.Warnings ?? []);
      const built = Object.keys(filterValues(read.file.services, ({ build }) => !!build));
      const context = { client, print: () => {}, warn: (line: string) => void Warnings.push(line) };
      const tools = { ...context, log, output, signal, files: new RepoFiles(root, stack.folder) };
      const Built = DryRun || built.length === 0
        ? {}
        : await (await import("./repo_build.ts")).buildRepoImages(
          stack.name,
          read,
          this.#env,
          tools,
        );
      const answer = await submit(client, stack.name, {
        ...{ ...read.request, Folder: { ...read.request.Folder, Built }, Prune, Repo, DryRun },
        ...{ Resolve: all ? "always" : "changed", Warnings, Output: log.text() },
      }).catch((error) => {
        isQuoting = kindOf(error) === "invalid";
        throw error;
      });
      return { answer, built };
    } catch (error) {
      // No person watches this deployment, so a refusal needs a record too.
      if (!DryRun && !signal.aborted && !passes(error)) {
        await recordAborted(client, stack.name, { File, Warnings, Output: log.text() }, error);
      }
      if (!isQuoting) throw output.explained(error);
      // The managers quote the values that they refuse. Viewers see this error, but not the record.
      const message = withoutValues(messageOf(error)).replaceAll(`${root}/`, "");
      throw new FleetError("invalid", message);
    }
  }

  async #client(
    { repo, commit, leading }: Pick<RepoJob, "repo" | "commit" | "leading">,
  ): Promise<ApiClient> {
    const { connect } = await import("@/src/client/client.ts");
    const api = this.#api(`repo ${repo} at ${shortCommit(commit)}`);
    if (!api) throw new FleetError("unavailable", "the agent is still starting");
    return connect(this.#host, undefined, undefined, (url, { client, ...init }) => {
      if (leading.aborted) throw new FleetError("unavailable", "another manager leads now");
      const target = url.slice(url.indexOf("/", "http://".length));
      return isFleetRoute(init.method ?? "GET", target)
        ? api(new Request(url, init))
        : fetch(url, { ...init, ...(client ? { client } : {}) } as RequestInit);
    });
  }
}

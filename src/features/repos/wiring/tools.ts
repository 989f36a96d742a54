import { resolve } from "node:path";
import type { ApiClient } from "../../../client/client.ts";
import type { DeployHooks } from "../../../../cli/stack/deploy.ts";
import type { VerbContext } from "../../../../cli/verb.ts";
import { warningOnce } from "../../../../cli/warning_once.ts";
import { isFleetRoute } from "../../../api/front/route_choice.ts";
import { BuildOutput } from "../adapters/builds.ts";
import { RepoFiles } from "../adapters/repo_files.ts";
import { FleetError, kindOf, messageOf } from "../../../base/errors.ts";
import type { StackPlan } from "../../../core/stack/plan.ts";
import { withoutValues } from "../../../core/stack/without_values.ts";
import type { FoundStacks, Repo, RepoAccess } from "../model/repo.ts";
import { shortCommit } from "../model/repo_state.ts";
import { passes } from "../leader/tools.ts";
import type { RepoJob, RepoTools } from "../leader/tools.ts";
import { fileReader } from "../../../wiring/file_reader.ts";
import { REPO_LABEL } from "../../../model/repo_names.ts";
import type { Host } from "../../node_part.ts";
import type { readRepoStack } from "./repo_stack.ts";

type CliEnvironment = VerbContext["env"];

declare module "../../../wiring/file_reader.ts" {
  interface ReaderJobs {
    readRepoStack: typeof readRepoStack;
  }
}

/** When more deployments than this run in parallel, each deployment polls its tasks less often. */
const USUAL_DEPLOYMENTS = 4;
const NO_CHANGE = /: no change$|: is not in the file and stays; /;
const FAILURE = /: (failed|rolled back): |^ {4}task \S+: /;

/**
 * Deploys from Git by running the code of `fleet stack deploy` in this process. That code calls the
 * agent's API as a user named after the repository. Another process reads the stack's files for it.
 */
export class OwnRepos implements RepoTools {
  readonly #api: Host["api"];
  readonly #folder: string;
  readonly #host: string;
  readonly #env: CliEnvironment;
  /** Number of running deployments. Most of them only wait for tasks. */
  #deploying = 0;

  constructor({ options: { dataDir, socket }, env, api }: Host) {
    this.#api = api;
    this.#folder = `${resolve(dataDir)}/repos`;
    this.#host = `unix://${socket}`;
    // The agent passes on the whole environment of the command that started it.
    this.#env = env as CliEnvironment;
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
    const { lines } = await this.#deploy(job, { dryRun: true, builds });
    return lines.filter((line) => !NO_CHANGE.test(line));
  }

  async deploy(
    job: RepoJob,
    enough: AbortSignal,
    changed: () => void,
  ): Promise<string | undefined> {
    enough.throwIfAborted();
    this.#deploying++;
    const { code, said } = await this.#deploy(job, { dryRun: false, enough, changed })
      .finally(() => this.#deploying--);
    if (!code) return undefined;
    const reasons = said.filter((line) => FAILURE.test(line)).map((line) => line.trim());
    return reasons.join("; ") || "it did not converge";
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

  async #deploy(
    job: RepoJob,
    { dryRun, builds = false, enough = job.leading, changed = () => {} }: {
      readonly dryRun: boolean;
      readonly changed?: () => void;
      readonly builds?: boolean;
      readonly enough?: AbortSignal;
    },
  ) {
    const { access, stack, prune, all } = job;
    const { deployStack } = await import("../../../../cli/stack/deploy.ts");
    const { Recorder } = await import("../../../../cli/stack/recorder.ts");
    const { runRepoBuild } = await import("./repo_build.ts");
    const root = await Deno.realPath(this.#filesOf(access));
    const caller = { name: access.id, signal: enough };
    const rules = job.rules ?? await this.#rememberedRules(job);
    const place = { root, stack, rules, ageKey: access.secrets.AgeKey };
    // No person watches this deployment, so a refusal needs a record too.
    const isRefused = (error: unknown) => !dryRun && !enough.aborted && !passes(error);
    const read = await fileReader.run(caller, "readRepoStack", place).catch(async (error) => {
      if (isRefused(error)) await this.#recordUnread(job, error);
      throw error;
    });
    const lines: string[] = [];
    const said = [...read.warnings];
    const env = this.#environment(new Map(read.contents), enough);
    const values = new Map(read.variables);
    const client = await this.#client(job);
    const built = new BuildOutput();
    const context: VerbContext = {
      env,
      client,
      hostGiven: true,
      commands: {},
      print: (line) => void lines.push(line),
      warn: (line) => void said.push(line),
    };
    const resolveImage = all ? "always" : "changed";
    const flags = { dryRun, prune, resolveImage, quiet: !dryRun } as const;
    const check = (plan: StackPlan) => refuseOwnFiles(plan, root);
    const files = new RepoFiles(root, stack.folder);
    const building = { files, readFile: env.readFile, output: built, signal: enough };
    const recorder = new Recorder(warningOnce(context), {
      ...read,
      lookup: (name) => values.get(name),
      kept: async () => read.kept,
    });
    const hooks: DeployHooks = {
      check,
      builds,
      changed,
      mark: { [REPO_LABEL]: job.repo },
      recorder,
      runBuild: (build, variables) => runRepoBuild(build, { ...building, variables }),
    };
    try {
      return {
        code: await deployStack(context, stack.name, flags, hooks),
        lines,
        said,
      };
    } catch (error) {
      if (isRefused(error)) await recorder.maybeAbort(error);
      // The managers quote the values that they refuse, and every viewer sees this error.
      const isInvalid = kindOf(error) === "invalid";
      throw built.explained(
        isInvalid ? new FleetError("invalid", withoutValues(messageOf(error))) : error,
      );
    } finally {
      client.close();
    }
  }

  /** The record has no file, because secrets cannot be removed from a text that does not parse. */
  async #recordUnread(job: RepoJob, error: unknown): Promise<void> {
    const client = await this.#client(job);
    const path = `/fleet/stacks/${encodeURIComponent(job.stack.name)}/aborted`;
    // `error` becomes the stack's problem even without a record.
    await client.post(path, { body: { File: "", Reason: messageOf(error) } }).catch(() => {});
    client.close();
  }

  async #rememberedRules(job: RepoJob) {
    const { rememberedRules } = await import("../../../../cli/stack/remembered_rules.ts");
    const client = await this.#client(job);
    return await rememberedRules(client, job.stack.name).finally(() => client.close());
  }

  async #client(
    { repo, commit, leading }: Pick<RepoJob, "repo" | "commit" | "leading">,
  ): Promise<ApiClient> {
    const { connect } = await import("../../../client/client.ts");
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

  /** An environment without variables, whose only files are `contents`, in base64 by path. */
  #environment(contents: ReadonlyMap<string, string>, enough: AbortSignal): CliEnvironment {
    const own = this.#env;
    return {
      ...own,
      variable: () => undefined,
      // When many deployments run at once, each polls less often, so that their combined request
      // rate does not grow.
      sleep: (ms, signal) =>
        own.sleep(ms * Math.max(1, this.#deploying / USUAL_DEPLOYMENTS), signal),
      readFile: async (path) => {
        const data = contents.get(path);
        if (data === undefined) throw new FleetError("not-found", `no such file: ${path}`);
        return Uint8Array.fromBase64(data);
      },
      onInterrupt: (handler) => {
        if (enough.aborted) handler();
        enough.addEventListener("abort", handler, { once: true });
        return () => enough.removeEventListener("abort", handler);
      },
    };
  }
}

/**
 * Refuses services that mount files from the Git repository. Those files exist only on this
 * manager, and only until the next commit.
 * @throws FleetError invalid
 */
function refuseOwnFiles({ services }: StackPlan, root: string): void {
  for (const { name, spec } of services) {
    const mounts = spec.TaskTemplate?.ContainerSpec?.Mounts ?? [];
    const own = mounts.find(({ Source = "" }) => Source === root || Source.startsWith(`${root}/`));
    if (!own) continue;
    throw new FleetError(
      "invalid",
      `service ${name} mounts ${
        own.Source!.slice(root.length + 1) || "the repository"
      }, which other nodes do not have: make it a config`,
    );
  }
}

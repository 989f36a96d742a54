/**
 * Runs the program `docker build` for one image. It finds out what the installed docker client can
 * do, points the client at the chosen engine, and keeps secrets out of the recorded output.
 */
import { FleetError } from "@/src/base/errors.ts";
import { requireProgram } from "@/src/base/installed.ts";
import { BuildError } from "@/src/core/stack/build/build_error.ts";
import { BuildLog } from "@/src/core/stack/build/build_log.ts";
import { childConfig } from "../../docker_config/child_config.client.ts";
import { buildArguments, type BuildJob } from "./build_arguments.ts";
import type { BuildContext } from "./build_context.ts";
import type { Builder } from "./choose_builder.ts";
import { canReuseBuilds } from "./earlier_build.ts";

/** The first version of the docker client that needs buildx for BuildKit. */
const FIRST_CLIENT_NEEDING_BUILDX = 23;

/** Runs `docker build` with these variables. Returns its exit code, or undefined without docker. */
export type RunBuild = (
  job: BuildJob,
  variables: Readonly<Record<string, string>>,
) => Promise<number | undefined>;

/** What the docker client and the builder's engine can do. */
export interface BuildTools {
  readonly hasBuildx: boolean;
  readonly hasBuildKit: boolean;
  /** Whether a build can use the cache that is embedded in an earlier image. */
  readonly canReuseCache: boolean;
}

/** @throws FleetError if the docker client is not installed */
export async function findTools(context: BuildContext, builder: Builder): Promise<BuildTools> {
  requireProgram("docker");
  const hasBuildx = await context.env.runHelper("docker", ["buildx", "version"], "") !== undefined;
  const hasBuildKit = hasBuildx || await hasBuildKitWithoutBuildx(context);
  const canReuseCache = hasBuildKit && await canReuseBuilds(builder.client);
  return { hasBuildx, hasBuildKit, canReuseCache };
}

/**
 * Only an old docker client has BuildKit built in. A newer one without buildx refuses to build
 * unless BuildKit is turned off, so this function warns about it.
 */
async function hasBuildKitWithoutBuildx({ env, warn }: BuildContext): Promise<boolean> {
  const version = await env.runHelper("docker", ["--version"], "");
  const major = Number(/version (\d+)/.exec(version ?? "")?.[1] ?? 0);
  if (major < FIRST_CLIENT_NEEDING_BUILDX) return true;
  warn("building without BuildKit, which is slower and knows no secrets: install docker-buildx");
  return false;
}

/** Keeps the secrets and arguments of a build out of its recorded output. */
export async function hideValues(
  { env }: BuildContext,
  log: BuildLog,
  { build, file, lookup }: Pick<BuildJob, "build" | "file" | "lookup">,
): Promise<void> {
  for (const [name, value] of Object.entries(build.args ?? {})) {
    log.hide(value ?? lookup(name) ?? "");
  }
  for (const { source } of build.secrets ?? []) {
    const { file: path, environment } = file.secrets[source] ?? {};
    if (environment !== undefined) log.hide(lookup(environment) ?? "");
    if (path !== undefined) log.hide(new TextDecoder().decode(await env.readFile(path, "other")));
  }
}

/**
 * Builds the job's image on the builder's engine.
 * @throws BuildError if the build fails
 */
export async function buildOnEngine(
  run: RunBuild,
  job: BuildJob,
  { host }: Builder,
  { hasBuildKit }: BuildTools,
): Promise<void> {
  const code = await run(job, {
    DOCKER_HOST: host,
    DOCKER_BUILDKIT: hasBuildKit ? "1" : "0",
    DOCKER_CONTEXT: "",
    // Force the default builder. With any other builder, the new image would not reach the
    // engine, and fleet would deploy the previous image.
    BUILDX_BUILDER: "default",
    // Disable attestations. Their timestamps would give an unchanged image a new digest, and the
    // tasks that run the image would be replaced.
    BUILDX_NO_DEFAULT_ATTESTATIONS: "1",
  });
  if (code === undefined) {
    throw new FleetError(
      "unavailable",
      "the program docker, which builds images, is not installed",
    );
  }
  if (code !== 0) {
    throw new BuildError(`service ${job.name}: its image was not built`);
  }
}

/**
 * The default {@link RunBuild}, for the user's machine. Secrets from variables are passed
 * explicitly, because docker does not read `.env`. They get names of fleet's own: a name such as
 * LD_PRELOAD would control docker.
 */
export async function runDocker(
  context: BuildContext,
  job: BuildJob,
  settings: Readonly<Record<string, string>>,
): Promise<number | undefined> {
  const { env } = context;
  const { build, file, lookup, flags, log } = job;
  await using config = await childConfig(context);
  const secrets = { ...file.secrets };
  const variables = { ...settings, ...config.variables };
  for (const [index, { source }] of (build.secrets ?? []).entries()) {
    const name = file.secrets[source]?.environment;
    if (name === undefined) continue;
    const environment = `BUILD_SECRET_${index}`;
    secrets[source] = { environment };
    variables[environment] = lookup(name) ?? "";
  }
  const args = buildArguments({ ...job, file: { ...file, secrets } });
  const printer = await outputPrinter(context, job);
  const code = await env.runProgram("docker", args, {
    output(text) {
      log?.add(text);
      if (!flags.quiet) printer.print(text);
    },
    variables,
    ...(build.dockerfile_inline === undefined ? {} : { input: build.dockerfile_inline }),
  });
  printer.end();
  if (code && flags.quiet && log) env.stderr.write(log.text());
  return code;
}

/**
 * BuildKit prints each step with the values of its arguments. Without a terminal, the output ends up
 * in a log such as a CI job's, so the values are left out.
 */
async function outputPrinter(
  context: BuildContext,
  job: BuildJob,
): Promise<{ print(text: string): void; end(): void }> {
  const { stderr } = context.env;
  if (stderr.isTTY) return { print: (text) => stderr.write(text), end() {} };
  const unprinted = new BuildLog();
  await hideValues(context, unprinted, job);
  return {
    print(text) {
      unprinted.add(text);
      stderr.write(unprinted.takeLines());
    },
    end: () => stderr.write(unprinted.text()),
  };
}

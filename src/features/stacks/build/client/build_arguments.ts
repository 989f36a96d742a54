/** Translates the `build:` section of a service into the command line of `docker build`. */
import { FleetError } from "@/src/base/errors.ts";
import type { BuildLog } from "@/src/core/stack/build/build_log.ts";
import type { Build, StackFile } from "@/src/core/stack/stack_file.ts";
import type { Lookup } from "@/src/core/stack/variables/interpolate.ts";
import type { BuildFlags } from "./build_context.ts";

/** One run of `docker build`. */
export interface BuildJob {
  /** The service's key in the file. */
  readonly name: string;
  /** The tag that the new image gets. */
  readonly image: string;
  readonly build: Build;
  readonly file: StackFile;
  readonly lookup: Lookup;
  readonly flags: BuildFlags;
  /** Arguments of `docker build` about the build cache. */
  readonly cache?: readonly string[];
  /** Receives the whole output, also with `quiet`. */
  readonly log?: BuildLog;
}

/** The command line of `docker build`. */
export function buildArguments(
  { image, build, file, lookup, flags, cache = [], log }: BuildJob,
): string[] {
  return [
    "build",
    ...option("--tag", image),
    ...option("--file", dockerfilePath(build)),
    ...option("--target", build.target),
    ...option("--platform", build.platforms?.join(",") || undefined),
    ...option("--network", build.network),
    ...option("--shm-size", build.shm_size),
    ...cache,
    ...repeated("--build-arg", buildVariables(build, lookup)),
    ...repeated("--label", assignments(build.labels)),
    ...repeated("--build-context", assignments(build.additional_contexts)),
    ...repeated("--cache-from", build.cache_from),
    ...repeated("--cache-to", build.cache_to),
    ...repeated("--no-cache-filter", build.no_cache_filter),
    ...repeated("--tag", build.tags),
    ...repeated("--allow", build.entitlements),
    ...option("--allow", build.privileged ? "security.insecure" : undefined),
    ...option("--provenance", build.provenance),
    ...option("--sbom", build.sbom),
    ...repeated("--ulimit", ulimits(build)),
    ...repeated("--add-host", build.extra_hosts),
    ...repeated("--ssh", build.ssh),
    ...repeated("--secret", build.secrets?.map((secret) => secretArgument(secret, file))),
    ...(build.no_cache ? ["--no-cache"] : []),
    ...(build.pull ? ["--pull"] : []),
    ...(flags.quiet && !log ? ["--quiet"] : []),
    build.context,
  ];
}

function option(flag: string, value: string | number | undefined): string[] {
  return value === undefined ? [] : [flag, String(value)];
}

function repeated(flag: string, values: readonly string[] | undefined): string[] {
  return (values ?? []).flatMap((value) => [flag, value]);
}

function assignments(values: Readonly<Record<string, string>> | undefined): string[] {
  return Object.entries(values ?? {}).map(([name, value]) => `${name}=${value}`);
}

/**
 * The `NAME=value` of each build argument. One without a value takes the project's variable, and is
 * left out if that is unset.
 */
function buildVariables(build: Build, lookup: Lookup): string[] {
  return Object.entries(build.args ?? {}).flatMap(([name, given]) => {
    const value = given ?? lookup(name);
    return value === undefined ? [] : [`${name}=${value}`];
  });
}

function ulimits(build: Build): string[] {
  return Object.entries(build.ulimits ?? {}).map(([name, { soft, hard }]) =>
    `${name}=${soft}:${hard}`
  );
}

/** The value of `--file`. An inline Dockerfile comes from standard input. */
function dockerfilePath({ context, dockerfile, dockerfile_inline }: Build): string | undefined {
  if (dockerfile_inline !== undefined) return "-";
  const isRemote = !context.startsWith("/") && !/^[a-zA-Z]:/.test(context);
  if (dockerfile === undefined || isRemote || dockerfile.startsWith("/")) return dockerfile;
  return `${context}/${dockerfile}`;
}

/** The value of `--secret`: the name in the Dockerfile, and the file or variable with the data. */
function secretArgument(
  { source, target }: { readonly source: string; readonly target?: string },
  { secrets }: StackFile,
): string {
  const entry = secrets[source];
  const id = target ?? source;
  if (entry?.file !== undefined) return csv(`id=${id}`, `src=${entry.file}`);
  if (entry?.environment !== undefined) return csv(`id=${id}`, `env=${entry.environment}`);
  throw new FleetError(
    "invalid",
    `secret ${source} cannot be used in a build: name its file or its variable under the top-level secrets`,
  );
}

/** docker reads an option with several fields as a line of CSV. */
function csv(...fields: string[]): string {
  return fields.map(csvField).join(",");
}

function csvField(text: string): string {
  const needsQuotes = /[",\r\n]/.test(text);
  return needsQuotes ? `"${text.replaceAll('"', '""')}"` : text;
}

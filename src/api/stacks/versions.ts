import { FleetError, kindOf } from "../../base/errors.ts";
import { PACKED_LABEL } from "../../model/packed_files.ts";
import { fileIds } from "../../model/file_versions.ts";
import { configText } from "../../core/stack/config_text.ts";
import { STACK_LABEL } from "../../core/stack/naming.ts";
import { runningFile } from "../../core/stack/running.ts";
import type { ShownNetwork } from "../../core/stack/running.ts";
import type { Config } from "../../model/config.ts";
import { withoutSecretVariables } from "../../model/hidden_values.ts";
import type { Network } from "../../model/network.ts";
import type { Service } from "../../model/service.ts";
import type { ServiceSpec } from "../../model/service_spec.ts";
import {
  AUTHOR_LABEL,
  deploymentResult,
  MAX_ABORTED_VERSIONS,
  MAX_STACK_VERSIONS,
  PROJECT_LABEL,
  REASON_LABEL,
  RESULT_LABEL,
  stackVersionOf,
  VERSION_LABEL,
  WARNINGS_LABEL,
  withVerdict,
} from "../../model/stack_version.ts";
import type { View } from "../../model/view.ts";
import type { Backend } from "../backend.ts";
import { networkResource } from "../projection/network.ts";
import { serviceSpecJson } from "../projection/service.ts";
import { IN_PROCESS } from "./compose_reader.ts";
import type { ComposeReader } from "./compose_reader.ts";
import { keptName } from "./kept_name.ts";
import { boundedLog, keptData, readKept } from "./kept_data.ts";
import type {
  DeploymentLog,
  DeploymentRecord,
  StackVersion,
  Verdict,
} from "../../model/stack_version.ts";
import { haveSameParts, PARTS_LABEL, partsText } from "../../model/stack_parts.ts";
import { versionsOfStack } from "../../model/relations.ts";

/**
 * Maximum number of attempts to store a file. An attempt fails if a concurrent deployment takes the
 * same version number.
 */
const MAX_ATTEMPTS = 10;

export type { StackVersion };

const numberOf = ({ Spec }: Config): number => stackVersionOf(Spec.Labels)!;
const isAborted = ({ Spec }: Config): boolean => deploymentResult(Spec.Labels) === "aborted";
const wasApplied = (config: Config): boolean => !isAborted(config);

/** The versions of a stack, newest first. `all` includes the aborted deployments. */
export function versionsOf(view: View, stack: string, all = false): readonly StackVersion[] {
  const versions = versionsOfStack(view, stack);
  const [newest, ...earlier] = versions;
  const previous = earlier.filter(wasApplied)
    .find((one) => isAborted(newest!) || !runsTheSame(one, newest!));
  return versions.filter((one) => all || wasApplied(one))
    .map((one) => ({ ...summaryOf(one), Previous: one === previous }));
}

function runsTheSame(earlier: Config, later: Config): boolean {
  const { Labels } = earlier.Spec;
  return (Labels?.[PARTS_LABEL] === undefined || haveSameParts(Labels, later.Spec.Labels)) &&
    Labels?.[PROJECT_LABEL] === later.Spec.Labels?.[PROJECT_LABEL] &&
    readKept(earlier).text === readKept(later).text;
}

function summaryOf(config: Config): StackVersion {
  const { Labels = {} } = config.Spec;
  const Result = deploymentResult(Labels);
  return {
    Version: numberOf(config),
    Time: config.CreatedAt,
    Author: Labels[AUTHOR_LABEL] ?? "",
    ...(Result && { Result, WarningCount: Number(Labels[WARNINGS_LABEL]) || 0 }),
  };
}

/** The record of a deployment, by default of the newest. @throws FleetError not-found */
export function recordOf(view: View, stack: string, wanted?: number): DeploymentRecord {
  const config = keptVersion(view, stack, wanted);
  const Reason = config.Spec.Labels?.[REASON_LABEL];
  return { ...summaryOf(config), ...readKept(config).log, ...(Reason ? { Reason } : {}) };
}

/** The config of a version, by default of the newest. @throws FleetError not-found */
export function keptVersion(view: View, stack: string, wanted?: number): Config {
  const versions = versionsOfStack(view, stack);
  const found = versions.find((one) => wanted === undefined || numberOf(one) === wanted);
  if (found) return found;
  const known = versions.length === 0
    ? "the cluster keeps none of its files yet"
    : `it has ${versions.map(numberOf).join(", ")}`;
  const version = wanted === undefined ? "version" : `version ${wanted}`;
  throw new FleetError("not-found", `the stack ${stack} has no ${version}: ${known}`);
}

/**
 * Returns the stack's compose file at version `wanted`, by default the newest version. A stack that
 * another client deployed has no stored file, so a file is generated from the stack's running
 * services.
 * @throws FleetError not-found
 */
export function fileOf(view: View, stack: string, wanted?: number): string {
  if (wanted !== undefined) {
    const { text } = readKept(keptVersion(view, stack, wanted));
    if (text !== "") return text;
    throw new FleetError(
      "not-found",
      `the file of version ${wanted} could not be read, and was not kept: see fleet stack history --log ${stack} ${wanted}`,
    );
  }
  const newest = versionsOfStack(view, stack).find(wasApplied);
  const text = newest ? readKept(newest).text : writtenFile(view, stack);
  if (text === undefined) throw new FleetError("not-found", `nothing found in stack: ${stack}`);
  return text;
}

function writtenFile(view: View, stack: string): string | undefined {
  const isOwn = ({ Spec }: { readonly Spec: Config["Spec"] | Service["Spec"] }) =>
    Spec.Labels?.[STACK_LABEL] === stack;
  const services = [...view.all("service")].filter(isOwn)
    .map(({ Spec }) => shownSpec(Spec));
  if (services.length === 0) return undefined;
  return configText(runningFile(stack, {
    services,
    networks: [...view.all("network")].map((network) => shown(network)),
    configs: [...view.all("config")].filter(isOwn).map(({ Spec }) => Spec),
  }));
}

/** All deployers can read the file, and its next deployment keeps it. */
function shownSpec(stored: ServiceSpec): ServiceSpec {
  const spec = serviceSpecJson(stored) as ServiceSpec;
  const container = spec.TaskTemplate?.ContainerSpec;
  if (!container) return spec;
  const ContainerSpec = withoutSecretVariables(container);
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
}

function shown(network: Network): ShownNetwork {
  return networkResource(network) as unknown as ShownNetwork;
}

interface NewVersion {
  readonly stack: string;
  readonly text: string;
  readonly author: string;
  readonly reader?: ComposeReader | undefined;
  /** The name of the secret with the file's variables and files. */
  readonly project?: string | undefined;
  /** Set if the text is known to have no value of a secret. */
  readonly isClean?: boolean;
  /** With a `Reason`, the deployment was aborted. */
  readonly log?: Partial<DeploymentLog>;
  /** The services of the file; by default, all of the stack. */
  readonly services?: readonly { readonly Name: string; readonly Changed: boolean }[] | undefined;
}

/**
 * Stores a deployment as the stack's newest version, without the values of secrets, and removes
 * versions beyond the limit. If it only repeats the newest version, nothing is stored.
 * @returns the file's version
 */
export async function keepFile(
  backend: Backend,
  given: NewVersion,
  signal: AbortSignal,
): Promise<number> {
  const { stack, author, services, project, reader = IN_PROCESS } = given;
  const log = boundedLog(given.log ?? {});
  const aborted = log.Reason !== undefined;
  const isClean = given.isClean || (aborted && given.text === "");
  const text = isClean ? given.text : await reader.withoutSecretValues(stack, given.text);
  for (let attempt = 1;; attempt++) {
    const { value: [versions, parts] } = await backend.read((view) =>
      [versionsOfStack(view, stack), runningParts(view, given)] as const
    );
    const [newest] = versions;
    const version = (newest ? numberOf(newest) : 0) + 1;
    const Labels = {
      [STACK_LABEL]: stack,
      [VERSION_LABEL]: String(version),
      [AUTHOR_LABEL]: author,
      [RESULT_LABEL]: aborted ? "aborted" : "deploying",
      [WARNINGS_LABEL]: String(log.Warnings.length),
      ...(project === undefined ? {} : { [PROJECT_LABEL]: project }),
      ...(aborted ? {} : { [PARTS_LABEL]: parts }),
    };
    const isIdle = !aborted && !services?.some(({ Changed }) => Changed) &&
      newest?.Spec.Labels?.[PROJECT_LABEL] === project;
    if (isIdle && newest && wasApplied(newest) && haveSameParts(newest.Spec.Labels, Labels)) {
      const last = readKept(newest);
      const isKnown = log.Warnings.every((warning) => last.log.Warnings.includes(warning));
      if (last.text === text && isKnown) return numberOf(newest);
    }
    const spec = { Name: `${keptName(stack)}.${version}`, Labels, Data: keptData(text, log) };
    try {
      await backend.call("config.create", { spec }, signal);
    } catch (error) {
      // Another deployment of the stack has just taken this version.
      if (kindOf(error) === "conflict" && attempt < MAX_ATTEMPTS) continue;
      throw error;
    }
    const limit = aborted ? MAX_ABORTED_VERSIONS : MAX_STACK_VERSIONS;
    for (const { ID } of versions.filter(aborted ? isAborted : wasApplied).slice(limit - 1)) {
      await backend.call("config.remove", { id: ID }, signal).catch((error) => {
        if (kindOf(error) !== "not-found") throw error;
      });
    }
    if (!aborted) await removeOldPacked(backend, stack, signal);
    return version;
  }
}

/**
 * Removes the packed files and projects to which nothing can roll back. A secret that is newer than the
 * oldest version stays, because a deployment may just have created it.
 */
async function removeOldPacked(backend: Backend, stack: string, signal: AbortSignal) {
  const { value: old } = await backend.read((view) => {
    const versions = versionsOfStack(view, stack).filter(wasApplied);
    const texts = versions.map((version) => readKept(version).text);
    const projects = versionsOfStack(view, stack).map(({ Spec }) => Spec.Labels?.[PROJECT_LABEL]);
    const used = [...view.all("service")].flatMap(({ Spec, PreviousSpec }) => [Spec, PreviousSpec])
      .flatMap((spec) => fileIds(spec?.TaskTemplate?.ContainerSpec, "secret"));
    return [...view.all("secret")].filter(({ ID, CreatedAt, Spec: { Name = "", Labels } }) =>
      Labels?.[STACK_LABEL] === stack && (PACKED_LABEL in Labels || PROJECT_LABEL in Labels) &&
      !projects.includes(Name) && !used.includes(ID) &&
      CreatedAt <= (versions.at(-1)?.CreatedAt ?? "") && !texts.some((text) => text.includes(Name))
    );
  });
  // After a failure, the next deployment tries again.
  for (const { ID: id } of old) await backend.call("secret.remove", { id }, signal).catch(() => {});
}

function runningParts(view: View, { stack, services }: NewVersion): string {
  const names = services && new Set(services.map(({ Name }) => Name));
  const specs = [...view.all("service")].map(({ Spec }) => Spec)
    .filter(({ Name = "", Labels }) =>
      Labels?.[STACK_LABEL] === stack && (!names || names.has(Name))
    );
  return partsText(specs, (services ?? []).filter((one) => one.Changed).map(({ Name }) => Name));
}

/** Stores the verdict of a client that has waited for a version. @throws FleetError not-found */
export async function keepVerdict(
  backend: Backend,
  { stack, version, verdict }: {
    readonly stack: string;
    readonly version: number;
    readonly verdict: Verdict;
  },
  signal: AbortSignal,
): Promise<void> {
  for (let attempt = 1;; attempt++) {
    const { value: { ID: id, Version, Spec } } = await backend.read((view) =>
      keptVersion(view, stack, version)
    );
    const now = deploymentResult(Spec.Labels);
    // The wait for a replaced version has watched the tasks of a newer one.
    if (now === "aborted" || now === "replaced") return;
    if (now === "converged" && verdict.Result === now) return;
    const { Data: _, ...spec } = withVerdict(Spec, verdict);
    try {
      return void await backend.call("config.update", { id, version: Version.Index, spec }, signal);
    } catch (error) {
      // The leader has just written its own verdict.
      if (kindOf(error) !== "out-of-sequence" || attempt === MAX_ATTEMPTS) throw error;
    }
  }
}

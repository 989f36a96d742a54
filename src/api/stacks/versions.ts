import { FleetError, kindOf } from "../../base/errors.ts";
import { configText } from "../../core/stack/config_text.ts";
import { STACK_LABEL } from "../../core/stack/naming.ts";
import { runningFile } from "../../core/stack/running.ts";
import type { ShownNetwork } from "../../core/stack/running.ts";
import type { Config } from "../../model/config.ts";
import type { Network } from "../../model/network.ts";
import type { Service } from "../../model/service.ts";
import type { ServiceSpec } from "../../model/service_spec.ts";
import {
  AUTHOR_LABEL,
  MAX_STACK_VERSIONS,
  stackVersionOf,
  VERSION_LABEL,
} from "../../model/stack_version.ts";
import type { View } from "../../model/view.ts";
import type { Backend } from "../backend.ts";
import { networkResource } from "../projection/network.ts";
import { serviceSpecJson } from "../projection/service.ts";
import { IN_PROCESS } from "./compose_reader.ts";
import type { ComposeReader } from "./compose_reader.ts";
import { keptName } from "./kept_name.ts";
import { encoded } from "./planned_file.ts";

/**
 * Maximum number of attempts to store a file. An attempt fails if a concurrent deployment takes the
 * same version number.
 */
const MAX_ATTEMPTS = 10;

/** A compose file that a stack was deployed from. */
export interface StackVersion {
  readonly Version: number;
  readonly Time: string;
  /** Who deployed it, as the audit log names them. */
  readonly Author: string;
}

/** The stored compose files of a stack, newest first. */
export function versionsOf(view: View, stack: string): readonly StackVersion[] {
  return keptFiles(view, stack).map(({ version, config }) => ({
    Version: version,
    Time: config.CreatedAt,
    Author: config.Spec.Labels?.[AUTHOR_LABEL] ?? "",
  }));
}

/**
 * Returns the stack's compose file at version `wanted`, by default the newest version. A stack that
 * another client deployed has no stored file, so a file is generated from the stack's running
 * services.
 * @throws FleetError not-found
 */
export function fileOf(view: View, stack: string, wanted?: number): string {
  const files = keptFiles(view, stack);
  const found = wanted === undefined ? files[0] : files.find(({ version }) => version === wanted);
  if (found) return textOf(found.config);
  const written = wanted === undefined ? writtenFile(view, stack) : undefined;
  if (written !== undefined) return written;
  throw new FleetError(
    "not-found",
    wanted === undefined
      ? `nothing found in stack: ${stack}`
      : `the stack ${stack} has no version ${wanted}: ${
        files.length === 0
          ? "the cluster keeps none of its files yet"
          : `it has ${files.map(({ version }) => version).join(", ")}`
      }`,
  );
}

function writtenFile(view: View, stack: string): string | undefined {
  const isOwn = ({ Spec }: { readonly Spec: Config["Spec"] | Service["Spec"] }) =>
    Spec.Labels?.[STACK_LABEL] === stack;
  const services = [...view.all("service")].filter(isOwn)
    .map(({ Spec }) => serviceSpecJson(Spec) as ServiceSpec);
  if (services.length === 0) return undefined;
  return configText(runningFile(stack, {
    services,
    networks: [...view.all("network")].map((network) => shown(network)),
    configs: [...view.all("config")].filter(isOwn).map(({ Spec }) => Spec),
  }));
}

function shown(network: Network): ShownNetwork {
  return networkResource(network) as unknown as ShownNetwork;
}

/**
 * Stores a file as the stack's newest version, without the values of secrets, and removes versions
 * beyond the limit. If the newest version has the same text already, nothing is stored.
 * @returns the file's version
 */
export async function keepFile(
  backend: Backend,
  { stack, text: given, author, reader = IN_PROCESS }: {
    readonly stack: string;
    readonly text: string;
    readonly author: string;
    readonly reader?: ComposeReader | undefined;
  },
  signal: AbortSignal,
): Promise<number> {
  const text = await reader.withoutSecretValues(stack, given);
  for (let attempt = 1;; attempt++) {
    const { value: files } = await backend.read((view) => keptFiles(view, stack));
    const [newest] = files;
    if (newest && textOf(newest.config) === text) return newest.version;
    const version = (newest?.version ?? 0) + 1;
    const spec = {
      Name: `${keptName(stack)}.${version}`,
      Labels: {
        [STACK_LABEL]: stack,
        [VERSION_LABEL]: String(version),
        [AUTHOR_LABEL]: author,
      },
      Data: encoded(text),
    };
    try {
      await backend.call("config.create", { spec }, signal);
    } catch (error) {
      // Another deployment of the stack has just taken this version.
      if (kindOf(error) === "conflict" && attempt < MAX_ATTEMPTS) continue;
      throw error;
    }
    for (const { config } of files.slice(MAX_STACK_VERSIONS - 1)) {
      await backend.call("config.remove", { id: config.ID }, signal).catch((error) => {
        if (kindOf(error) !== "not-found") throw error;
      });
    }
    return version;
  }
}

function keptFiles(view: View, stack: string): { version: number; config: Config }[] {
  return [...view.all("config")].flatMap((config) => {
    const { Labels } = config.Spec;
    const version = Labels?.[STACK_LABEL] === stack ? stackVersionOf(Labels) : undefined;
    return version === undefined ? [] : [{ version, config }];
  }).sort((a, b) => b.version - a.version);
}

function textOf({ Spec }: Config): string {
  return new TextDecoder().decode(Uint8Array.fromBase64(Spec.Data ?? ""));
}

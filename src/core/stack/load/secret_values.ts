/**
 * Keeps the secret variables and files of a project that was sent as text away from people who may
 * only see the stack. A secret value may reach only the data of a secret, or a service's
 * environment with a label that hides it.
 */

import { FleetError } from "../../../base/errors.ts";
import { mapValues } from "../../../base/records.ts";
import { HIDDEN, SECRET_ENV_LABEL } from "../../../model/access/hidden_values.ts";
import type { ProjectEntry, StackProject } from "../../../model/stacks/stack_project.ts";
import type { FileEntry, StackFile } from "../stack_file.ts";

const invalid = (message: string) => new FleetError("invalid", message);

/** The project with placeholders for its secret variables, and with empty secret files. */
export function maskedProject({ Variables, Files }: StackProject): StackProject {
  return {
    Variables: Variables.map((variable) =>
      variable.Secret ? { ...variable, Value: HIDDEN } : variable
    ),
    Files: Files.map((file) => file.Secret ? { ...file, Value: "" } : file),
  };
}

/**
 * Labels each service with the names of its variables that hold secret values. `whole` and `masked`
 * are the same file, loaded with and without those values, so they differ only where one is used.
 */
export function withSecretMarks(whole: StackFile, masked: StackFile): StackFile["services"] {
  return mapValues(whole.services, (entry, name) => {
    const { environment = {}, ...rest } = entry;
    const { environment: maskedEnvironment = {}, ...maskedRest } = masked.services[name] ?? {};
    if (JSON.stringify(rest) !== JSON.stringify(maskedRest)) {
      throw invalid(
        `service ${name} would show a secret file to other people: use such a file only in env_file, volumes and secrets`,
      );
    }
    const names = Object.keys(environment).filter((key) =>
      environment[key] !== maskedEnvironment[key]
    ).sort();
    const labels = { ...entry.labels, [SECRET_ENV_LABEL]: names.join(",") };
    return names.length > 0 ? { ...entry, labels } : entry;
  });
}

/**
 * Puts the data of each secret or config into its `content`, from the project's file or variable
 * that it names. An entry whose source the project lacks is unchanged, and keeps the cluster's
 * data.
 */
export function withContents(
  kind: "secret" | "config",
  file: StackFile,
  project: StackProject,
  fileOf: (path: string) => ProjectEntry | undefined,
): Record<string, FileEntry> {
  return mapValues(file[`${kind}s`], (entry, key) => {
    const { file: path, environment, ...rest } = entry;
    const source = path === undefined
      ? project.Variables.find(({ Name }) => Name === environment)
      : fileOf(path);
    if (!source || entry.external) return entry;
    if (!source.Value) throw invalid(`${kind} ${key}: ${source.Name} is empty: give it a value`);
    if (kind === "config" && source.Secret) {
      throw invalid(
        `config ${key}: ${source.Name} is secret, and deployers can read configs: list it under secrets`,
      );
    }
    return { ...rest, content: source.Value };
  });
}

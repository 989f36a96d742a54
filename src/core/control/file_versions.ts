import { FleetError } from "../../base/errors.ts";
import type { Config } from "../../model/files/config.ts";
import {
  type FileKind,
  replacedAfter,
  SUPERSEDED_LABEL,
  withVersions,
} from "../../model/files/file_versions.ts";
import { isJobMode, modeOf } from "../../model/services/service.ts";
import type { Secret } from "../../model/files/secret.ts";
import type { View } from "../../model/view.ts";
import type { ControlContext } from "./context.ts";
import { checkData } from "./file_objects.ts";
import { findVersion } from "./lookup.ts";
import type { ControlArgs, ControlResult } from "./methods.ts";
import { storeNewSpec } from "./new_spec.ts";
import { controlFeatures } from "./feature.ts";

type Labels = Readonly<Record<string, string>> | undefined;

const STACK_LABEL = "com.docker.stack.namespace";
/** Longest name of a secret or config. */
const MAX_NAME = 64;
/**
 * The maximum combined size of the old and new versions, in base64 characters. Both are written in
 * one log entry.
 */
const MAX_TOGETHER = 1.4 * 1024 * 1024;

/**
 * Creates a new version of a secret or config under the same name. The old version is renamed to
 * `NAME.vN` and kept until no task or other object refers to it. Services that use the old version
 * are updated in the same transaction. Services listed in `args.except` are skipped, because the
 * caller updates them. If the data is unchanged, no version is created.
 */
export function rotateFileObject(
  context: ControlContext,
  kind: FileKind,
  args: ControlArgs<"secret.rotate">,
): ControlResult<"secret.rotate"> {
  const { tx, newId } = context;
  const old = findVersion(tx, kind, args.id, args.version) as Secret | Config;
  const name = old.Spec.Name ?? "";
  if (old.Spec.Labels?.[SUPERSEDED_LABEL] !== undefined) {
    throw new FleetError("invalid", `${kind} ${name} is an old version: update the current one`);
  }
  if (kind === "secret" && (old as Secret).Spec.Driver) {
    throw new FleetError("invalid", `the data of secret ${name} is held by its driver`);
  }
  checkStack(tx, `${kind} ${name}`, old.Spec.Labels, args.labels);
  // Only a deployment sends labels. From a person, no data is a mistake, such as a broken pipe.
  checkData(kind, args.data, args.labels);
  if (args.data === old.Spec.Data) return { id: old.ID, services: [] };
  if (args.data.length + (old.Spec.Data ?? "").length > MAX_TOGETHER) {
    throw new FleetError(
      "invalid",
      `${kind} ${name}: the old and the new version together are too large for one change; create it under a new name`,
    );
  }
  const id = newId();
  const labels = args.labels ?? old.Spec.Labels ?? {};
  tx.update(kind, {
    ...old,
    Spec: {
      ...old.Spec,
      Name: oldName(context, kind, name),
      Labels: { ...old.Spec.Labels, [SUPERSEDED_LABEL]: id },
    },
  });
  const Spec = { ...old.Spec, Name: name, Labels: labels, Data: args.data };
  tx.create(kind, { ID: id, Spec, ...(kind === "secret" && replacedAfter(old, Spec)) });
  const services: string[] = [];
  for (const service of [...tx.all("service")].sort((a, b) => a.ID < b.ID ? -1 : 1)) {
    if (args.except.includes(service.ID)) continue;
    const spec = withVersions(service.Spec, kind, old.ID, id);
    if (spec === service.Spec) continue;
    // A new version of a secret or config must not make a job run again. The job picks up the new
    // version on its next run.
    if (isJobMode(modeOf(spec))) tx.update("service", { ...service, Spec: spec });
    else storeNewSpec(context, service, spec);
    services.push(service.Spec.Name ?? service.ID);
  }
  return { id, services: services.sort() };
}

/**
 * Prevents one stack from rotating another stack's secret or config. Deployments look up secrets
 * and configs by name. If two stacks used the same secret name, a rotation by one stack would
 * replace the data that the other stack's services receive. The check is skipped in a cluster
 * without user accounts, where everyone has access to all stacks.
 * @throws FleetError conflict
 */
function checkStack(view: View, what: string, before: Labels, after: Labels): void {
  const [owner, next] = [before?.[STACK_LABEL], after?.[STACK_LABEL]];
  if (!owner || !next || owner === next) return;
  if (!controlFeatures(view).some((feature) => feature.separatesStacks?.(view))) return;
  throw new FleetError(
    "conflict",
    `${what} belongs to the stack ${owner}: choose another name for that of ${next}, or remove this one first`,
  );
}

/** The first unused name in the sequence `NAME.v1`, `NAME.v2`, … */
function oldName({ tx }: ControlContext, kind: FileKind, name: string): string {
  for (let version = 1;; version++) {
    const suffix = `.v${version}`;
    const candidate = name.slice(0, MAX_NAME - suffix.length) + suffix;
    if (!tx.byName(kind, candidate)) return candidate;
  }
}

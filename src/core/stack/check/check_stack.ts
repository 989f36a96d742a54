/**
 * The checks of a stack as a whole, which run after its compose files are merged. They report each
 * mistake with its place in a file, before anything is created in the cluster.
 */
import { messageOf } from "../../../base/errors.ts";
import { parseConstraints } from "../../../model/services/constraint.ts";
import { validateServiceSpec } from "../../../model/services/validate_service.ts";
import { convertService } from "../convert/convert_service.ts";
import { discardsPorts, predecessorsOf, sharingIn } from "../convert/sharing.ts";
import { nearest } from "../../../base/nearest.ts";
import type { ServiceEntry, StackFile } from "../stack_file.ts";
import { stackService } from "../../../model/stacks/compose_labels.ts";
import { SETTING_PREFIX } from "../../../model/containers/container_settings.ts";
import { FieldError } from "../../../model/field_error.ts";
import type { Fail, Note } from "./check_networks.ts";
import { ownValue } from "../../../base/own_value.ts";

/**
 * Checks that every network, volume, secret and config that a service names is declared, that
 * volumes are mounted at absolute paths, and that `depends_on` has no cycles. A missing service in
 * `depends_on` only causes a note, because another file of the same stack may declare it.
 */
export function checkReferences(file: StackFile, fail: Fail, note: Note): void {
  for (const [service, entry] of Object.entries(file.services)) {
    checkUsedObjects(service, entry, file, fail);
    noteMissingDependencies(service, entry, file, note);
  }
  checkSharingEntries(file, fail, note);
  const cycle = findCycle(file.services);
  if (cycle) {
    fail(["services", cycle[0]!, "depends_on"], `waits for itself: ${cycle.join(" -> ")}`);
  }
}

function checkUsedObjects(service: string, entry: ServiceEntry, file: StackFile, fail: Fail): void {
  const checkDeclared = (
    section: "networks" | "volumes" | "secrets" | "configs",
    names: readonly string[],
  ) => {
    for (const name of names) {
      if (Object.hasOwn(file[section], name)) continue;
      const near = nearest(name, Object.keys(file[section]));
      const hint = near === undefined
        ? `declare it under the top-level ${section}`
        : `did you mean ${near}?`;
      fail(["services", service, section], `"${name}" is not declared: ${hint}`);
    }
  };
  checkDeclared("networks", Object.keys(entry.networks ?? {}).filter((name) => name !== "default"));

  const volumes = (entry.volumes ?? []).filter((use) => use.type === "volume");
  for (const { target = "" } of volumes) {
    // A template can still become an absolute path.
    if (target.startsWith("/") || target.startsWith("{{")) continue;
    fail(["services", service, "volumes"], `"${target}" is not an absolute path in the container`);
  }
  checkDeclared("volumes", volumes.flatMap((use) => use.source || []));
  checkDeclared("secrets", (entry.secrets ?? []).map((use) => use.source));
  checkDeclared("configs", (entry.configs ?? []).map((use) => use.source));
}

function noteMissingDependencies(
  service: string,
  entry: ServiceEntry,
  file: StackFile,
  note: Note,
): void {
  for (const [name, { required }] of Object.entries(entry.depends_on ?? {})) {
    if (!required || Object.hasOwn(file.services, name)) continue;
    const near = nearest(name, Object.keys(file.services));
    const hint = near === undefined ? "" : `; did you mean ${near}?`;
    note(
      ["services", service, "depends_on"],
      `there is no service "${name}" here, so nothing waits for it${hint}`,
    );
  }
}

/**
 * Placeholder for a stack name that is not known yet. It is short, so that it never pushes a
 * service name over the length limit.
 */
const UNNAMED = "s";

/**
 * Refuses services that the managers would refuse, before anything is created. The rules come from
 * `src/model`. Rules that depend on the state of the cluster are left to the managers.
 */
export function checkSpecs(stack: string | undefined, file: StackFile, fail: Fail): void {
  const keysByName = new Map<string, string>();
  for (const [service, entry] of Object.entries(file.services)) {
    const path = ["services", service];
    const name = stackService(UNNAMED, service);
    if (keysByName.has(name)) {
      fail(
        path,
        `gets the same name in the cluster as ${keysByName.get(name)}: rename one of them`,
      );
    }
    keysByName.set(name, service);
    if (!entry.image && !entry.build) {
      fail([...path, "image"], "a service of a cluster needs an image, or build: with its sources");
    }
    // An error that names no field is reported at the key that was being checked.
    let blamedPath = path;
    try {
      const spec = convertService(stack ?? UNNAMED, service, entry, file);
      validateServiceSpec(spec);
      blamedPath = [...path, "deploy", "placement", "constraints"];
      parseConstraints(spec.TaskTemplate?.Placement?.Constraints ?? []);
    } catch (error) {
      if (!(error instanceof FieldError)) fail(blamedPath, messageOf(error));
      fail([...path, ...composePathOf(error.field)], error.problem);
    }
  }
}

/** The compose keys of the API's fields. The first one that starts a field's name wins. */
const KEYS: Readonly<Record<string, string>> = {
  "ContainerSpec.Mounts": "volumes",
  "ContainerSpec.Privileges.CredentialSpec": "credential_spec",
  "ContainerSpec.StopGracePeriod": "stop_grace_period",
  "ContainerSpec.Healthcheck": "healthcheck",
  ContainerSpec: "image",
  EndpointSpec: "ports",
  "TaskTemplate.Resources": "deploy.resources",
  GenericResources: "deploy.resources",
  "TaskTemplate.RestartPolicy": "deploy.restart_policy",
  Mode: "deploy.replicas",
  secret: "secrets",
  config: "configs",
};

/**
 * The path of the compose key from which a field of the API comes. The fields of updates, rollbacks
 * and container settings need no table, because they are named after their keys.
 */
function composePathOf(field: string): string[] {
  // For example, `UpdateConfig.FailureAction` becomes `deploy.update_config.failure_action`.
  if (/^(Update|Rollback)Config/.test(field)) {
    return ["deploy", ...field.replace(/\B[A-Z]/g, "_$&").toLowerCase().split(".")];
  }
  const known = Object.keys(KEYS).find((start) => field.startsWith(start));
  return known ? KEYS[known]!.split(".") : [field.replace(SETTING_PREFIX, "")];
}

/** A cycle of services that wait for each other, such as `[a, b, a]`; undefined if none exists. */
function findCycle(services: Readonly<Record<string, ServiceEntry>>): string[] | undefined {
  const done = new Set<string>();
  const visit = (name: string, trail: readonly string[]): string[] | undefined => {
    if (trail.includes(name)) return [...trail.slice(trail.indexOf(name)), name];
    if (done.has(name)) return undefined;
    for (const next of predecessorsOf(name, services)) {
      const found = visit(next, [...trail, name]);
      if (found) return found;
    }
    done.add(name);
    return undefined;
  };
  for (const name of Object.keys(services)) {
    const found = visit(name, []);
    if (found) return found;
  }
  return undefined;
}

const isGlobal = ({ deploy }: ServiceEntry): boolean => deploy?.mode?.startsWith("global") ?? false;

/** Checks `network_mode`, `pid`, `ipc` and `volumes_from` against the rest of the file. */
function checkSharingEntries(
  { services }: StackFile,
  fail: Fail,
  note: Note,
): void {
  for (const [service, entry] of Object.entries(services)) {
    const pathTo = (key: string): string[] => ["services", service, key];
    if (entry.network_mode && Object.keys(entry.networks ?? {}).length > 0) {
      fail(pathTo("network_mode"), "a service has either network_mode or networks: remove one");
    }
    if (discardsPorts(entry) && entry.ports?.length) {
      note(pathTo("ports"), `no effect with network_mode: ${entry.network_mode}, as with Docker`);
    }
    for (const { key, kind, name } of sharingIn(entry, services)) {
      if (kind !== "service") continue;
      const owner = ownValue(services, name);
      if (!owner) {
        const near = nearest(name, Object.keys(services));
        const hint = near ? `did you mean ${near}?` : "add it, or select its profile";
        return fail(pathTo(key), `there is no service "${name}" here: ${hint}`);
      }
      if (isGlobal(entry) && !isGlobal(owner)) {
        fail(
          pathTo(key),
          `${name} does not run on every node: make both services global, or neither`,
        );
      }
      if (key === "ipc" && (owner.ipc === "private" || owner.ipc === "none")) {
        fail(pathTo(key), `${name} has ipc: ${owner.ipc}: change that to shareable`);
      }
      if (key === "network_mode" && entry["x-domains"]?.length) {
        fail(pathTo("x-domains"), `the network belongs to ${name}: set x-domains there`);
      }
    }
  }
}

import { messageOf } from "../../base/errors.ts";
import { parseConstraints } from "../../model/constraint.ts";
import { validateServiceSpec } from "../../model/validate_service.ts";
import { convertService } from "./convert_service.ts";
import { SHARING_KEYS } from "../../model/sharing.ts";
import { checkShares } from "./check_sharing.ts";
import { predecessorsOf } from "./sharing.ts";
import { nearest } from "./keys.ts";
import type { ServiceEntry, StackFile } from "./stack_file.ts";
import { stackService } from "../../model/compose_labels.ts";

/**
 * Throws FleetError invalid with the source location of `path`, or of its nearest ancestor that
 * appears in a file.
 */
type Fail = (path: readonly string[], message: string) => never;

/** Like {@link Fail}, but only reports the message to the user and does not throw. */
type Note = (path: readonly string[], message: string) => void;

/**
 * Checks that every network, volume, secret and config that a service names is declared, that
 * volumes are mounted at absolute paths, and that `depends_on` has no cycles. A missing service in
 * `depends_on` only causes a note, because another file of the same stack may declare it.
 */
export function checkReferences(file: StackFile, fail: Fail, note: Note): void {
  for (const [service, entry] of Object.entries(file.services)) {
    const check = (key: string, declared: object, names: readonly string[], section: string) => {
      for (const name of names) {
        if (Object.hasOwn(declared, name)) continue;
        const near = nearest(name, Object.keys(declared));
        const hint = near === undefined
          ? `declare it under the top-level ${section}`
          : `did you mean ${near}?`;
        fail(["services", service, key], `"${name}" is not declared: ${hint}`);
      }
    };
    const names = Object.keys(entry.networks ?? {}).filter((name) => name !== "default");
    check("networks", file.networks, names, "networks");
    const volumes = (entry.volumes ?? []).filter((use) => use.type === "volume" && use.source);
    for (const { type, target = "" } of entry.volumes ?? []) {
      if (type === "volume" && !/^(\/|\{\{)/.test(target)) {
        fail(
          ["services", service, "volumes"],
          `"${target}" is not an absolute path in the container`,
        );
      }
    }
    check("volumes", file.volumes, volumes.map((use) => use.source!), "volumes");
    check("secrets", file.secrets, (entry.secrets ?? []).map((use) => use.source), "secrets");
    check("configs", file.configs, (entry.configs ?? []).map((use) => use.source), "configs");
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
  checkShares(file, fail, note);
  const circle = circleOf(file.services);
  if (circle) {
    fail(["services", circle[0]!, "depends_on"], `waits for itself: ${circle.join(" -> ")}`);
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
  const keys = new Map<string, string>();
  for (const [service, entry] of Object.entries(file.services)) {
    const path = ["services", service];
    const name = stackService(UNNAMED, service);
    if (keys.has(name)) {
      fail(path, `gets the same name in the cluster as ${keys.get(name)}: rename one of them`);
    }
    keys.set(name, service);
    if (!entry.image && !entry.build) {
      fail([...path, "image"], "a service of a cluster needs an image, or build: with its sources");
    }
    try {
      const spec = convertService(stack ?? UNNAMED, service, entry, file);
      validateServiceSpec(spec);
      parseConstraints(spec.TaskTemplate?.Placement?.Constraints ?? []);
    } catch (error) {
      const message = messageOf(error);
      const [, setting, problem = ""] = SETTING.exec(message) ?? [];
      if (setting) fail([...path, setting], problem);
      const [, ...key] = KEYS.find(([pattern]) => pattern.test(message)) ?? [/^/];
      fail([...path, ...key], message.replace(FIELD, ""));
    }
  }
}

/**
 * Matches the API field name at the start of an error message from `src/model`. The name is
 * stripped from the message, because compose files use different names.
 */
const FIELD =
  /^(ContainerSpec|EndpointSpec|TaskTemplate|network_mode|pid|ipc|volumes_from)[\w.]*: /;

/** Matches a message about the label of a container setting, which is named after its key. */
const SETTING = /^io\.fleet\.setting\.(\w+): (.*)/;

/**
 * Patterns for messages from `src/model`, each with the compose key that the message is about. The
 * first match wins.
 */
const KEYS: readonly (readonly [RegExp, ...string[]])[] = [
  ...SHARING_KEYS.map((key) => [new RegExp(`^${key}: `), key] as const),
  [/^ContainerSpec\.Mounts/, "volumes"],
  [/^ContainerSpec\.Privileges\.CredentialSpec/, "credential_spec"],
  [/^ContainerSpec\.StopGracePeriod/, "stop_grace_period"],
  [/^ContainerSpec\.Healthcheck/, "healthcheck"],
  [/^ContainerSpec: /, "image"],
  [/^EndpointSpec/, "ports"],
  [/^TaskTemplate\.Resources|^GenericResources/, "deploy", "resources"],
  [/^TaskTemplate\.RestartPolicy/, "deploy", "restart_policy"],
  [/^UpdateConfig/, "deploy", "update_config"],
  [/^RollbackConfig/, "deploy", "rollback_config"],
  [/^Mode/, "deploy", "replicas"],
  [/^(malformed )?secret /, "secrets"],
  [/^(malformed )?config /, "configs"],
  [/constraint/, "deploy", "placement", "constraints"],
];

/** Finds a cycle of services that wait for each other. */
function circleOf(services: Readonly<Record<string, ServiceEntry>>): string[] | undefined {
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

/**
 * Expands the Go templates in a task's spec, such as `{{.Task.Slot}}`, as Swarm does. A node
 * expands them when it creates the container, and a manager tries them when a service is stored.
 */
import { FleetError } from "../../base/errors.ts";
import type { TemplateFunction } from "../../base/template/functions.ts";
import { TemplateMap, TemplateRow } from "../../base/template/values.ts";
import { compileTemplate } from "../../base/template/template.ts";
import type { ServiceSpec } from "../services/service_spec.ts";
import { type Task, taskName } from "./task.ts";
import { settingsOf } from "../containers/container_settings.ts";
import { TemplateError } from "../../base/template/error.ts";

/** Maximum number of characters of a template that an error message quotes. */
const MAX_SHOWN = 100;
const PLACEHOLDER = /(\{\{-?\s*\.[\w.]*\s*-?\}\})/;

/** The values of `{{.Node.…}}`. */
export interface TemplateNode {
  readonly id: string;
  readonly hostname: string;
  readonly architecture: string;
  readonly os: string;
}

/**
 * Expands a Go template in an environment variable, a mount or a host name. Supports the
 * placeholders that Swarm documents: `.Service.{ID,Name,Labels}`,
 * `.Node.{ID,Hostname,Platform.OS,Platform.Architecture}`, `.Task.{ID,Name,Slot}`.
 * @throws FleetError invalid for other placeholders, and for a missing label
 */
export function expand(text: string, task: Task, node: TemplateNode): string {
  return expandWith(text, task, node, {});
}

/**
 * Like {@link expand}, for an environment variable of the form `NAME=value`. Errors contain the
 * variable's name.
 * @throws FleetError invalid
 */
export function expandVariable(entry: string, task: Task, node: TemplateNode): string {
  if (entry.includes("{{") && settingsOf(task.Spec.ContainerSpec).literal_environment) return entry;
  return expandWith(entry, task, node, {}, /^[\w.-]+=/.exec(entry)?.[0]);
}

/**
 * Returns the contents of the task's secrets and configs. `target` is the file name in the
 * container.
 */
export interface PayloadFiles {
  secret(target: string): string | undefined;
  config(target: string): string | undefined;
}

/**
 * Expands a secret or config that is a template. The template can use the placeholders of
 * {@link expand}. It can also read the same task's secrets, configs and variables with
 * `secret "target"`, `config "target"` and `env "NAME"`.
 * @throws FleetError invalid
 */
export function expandPayload(
  text: string,
  task: Task,
  node: TemplateNode,
  files: PayloadFiles,
): string {
  const found = (kind: "secret" | "config"): TemplateFunction => ([target]) => {
    const content = files[kind](String(target));
    if (content === undefined) {
      throw new FleetError("invalid", `the task has no ${kind} "${target}"`);
    }
    return content;
  };
  return expandWith(text, task, node, {
    secret: found("secret"),
    config: found("config"),
    env: ([name]) => environmentOf(task, node, String(name)),
  });
}

function environmentOf(task: Task, node: TemplateNode, name: string): string {
  const entry = task.Spec.ContainerSpec?.Env?.findLast((variable) =>
    variable.startsWith(`${name}=`)
  );
  if (entry === undefined) throw new FleetError("invalid", `the task has no variable ${name}`);
  return expandVariable(entry, task, node).slice(name.length + 1);
}

/** Longest host name that Linux accepts. */
const MAX_HOSTNAME_BYTES = 64;

/**
 * Expands a task's host name. A name that is too long for Linux would keep the container from
 * starting, so it is truncated to the length of a DNS label.
 */
export function expandHostname(text: string, task: Task, node: TemplateNode): string {
  const name = expand(text, task, node);
  const bytes = new TextEncoder().encode(name);
  if (bytes.length <= MAX_HOSTNAME_BYTES) return name;
  // With `stream: true`, the decoder drops an incomplete multi-byte character at the end.
  const cut = new TextDecoder().decode(bytes.subarray(0, MAX_HOSTNAME_BYTES - 1), { stream: true });
  return cut.replace(/[-.]+$/, "");
}

/** @param prefix the `NAME=` with which `text` begins, if it is a variable */
function expandWith(
  text: string,
  task: Task,
  node: TemplateNode,
  functions: Readonly<Record<string, TemplateFunction>>,
  prefix = "",
): string {
  if (!text.includes("{{")) return text;
  try {
    return compileTemplate(text, functions)(placeholderValues(task, node));
  } catch (error) {
    if (!(error instanceof FleetError)) throw error;
    throw expansionError(error, text, prefix);
  }
}

function placeholderValues(task: Task, node: TemplateNode): TemplateRow {
  return new TemplateRow({
    Service: new TemplateRow({
      ID: task.ServiceID ?? "",
      Name: task.ServiceAnnotations?.Name ?? "",
      Labels: new TemplateMap(task.ServiceAnnotations?.Labels ?? {}),
    }),
    Node: new TemplateRow({
      ID: node.id,
      Hostname: node.hostname,
      Platform: new TemplateRow({ Architecture: node.architecture, OS: node.os }),
    }),
    Task: new TemplateRow({
      ID: task.ID,
      Name: taskName(task),
      Slot: String(task.Slot ?? task.NodeID ?? ""),
    }),
  });
}

const DUMMY_NODE: TemplateNode = {
  id: "nodeID",
  hostname: "nodeHostname",
  architecture: "x86_64",
  os: "linux",
};

/**
 * Expands a service's templates for an imaginary task, to find mistakes before real tasks start.
 * @throws FleetError invalid
 */
export function checkTemplates(spec: ServiceSpec): void {
  const container = spec.TaskTemplate?.ContainerSpec;
  const task = {
    ID: "taskID",
    NodeID: "nodeID",
    ServiceID: "serviceID",
    Slot: 1,
    Spec: spec.TaskTemplate ?? {},
    ServiceAnnotations: { Name: spec.Name ?? "", Labels: spec.Labels ?? {} },
  } as unknown as Task;
  const texts = [
    container?.Hostname ?? "",
    ...(container?.Mounts ?? []).flatMap((mount) => [
      mount.Source ?? "",
      mount.Target ?? "",
      ...Object.values(mount.VolumeOptions?.Labels ?? {}),
      ...Object.values(mount.VolumeOptions?.DriverConfig?.Options ?? {}),
    ]),
  ];
  for (const text of texts) expand(text, task, DUMMY_NODE);
  for (const entry of container?.Env ?? []) expandVariable(entry, task, DUMMY_NODE);
}

/**
 * Words the error for a template in a task's spec that cannot be expanded. The error never quotes
 * the template's literal text, because that can hold a password.
 * @param prefix the `NAME=` with which the template `text` begins, if it is a variable
 */
function expansionError(error: FleetError, text: string, prefix: string): FleetError {
  const what = templateInMessage(text, prefix);
  return new FleetError("invalid", `expanding the template${what}: ${reasonOf(error, text)}`);
}

/**
 * Identifies a template in an error message: by its placeholders, or by its variable if it is long.
 */
function templateInMessage(text: string, prefix: string): string {
  const placeholders = withoutTexts(text.slice(prefix.length));
  if (placeholders.length <= MAX_SHOWN) return ` "${prefix}${placeholders}"`;
  return prefix === "" ? "" : ` of ${prefix}`;
}

/**
 * Replaces the literal text of a template with `…`, because an error message must not show
 * passwords: `user:password@{{.Nope}}` becomes `…{{.Nope}}`. Only simple placeholders are kept,
 * because any other expression can contain a password, too.
 */
function withoutTexts(text: string): string {
  return text.split(PLACEHOLDER).map((part, i) => {
    if (i % 2 === 1) return part;
    return part.split("{{").map((between) => between && "…").join("{{");
  }).join("");
}

/** Explains why the template cannot be expanded, without quoting its literal text. */
function reasonOf(error: FleetError, text: string): string {
  if (!(error instanceof TemplateError && error.mayQuote)) return error.message;
  // After the split, the parts at even positions are the text between the simple placeholders.
  const hasOtherExpressions = text.split(PLACEHOLDER).some((part, i) =>
    i % 2 === 0 && part.includes("{{")
  );
  if (!hasOtherExpressions) return error.message;
  return "bad template: the text between {{ and }} cannot be replaced";
}

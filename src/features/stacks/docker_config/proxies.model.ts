/**
 * Reads and writes a service's proxy variables, such as `HTTP_PROXY`. A label lists them, which
 * tells them apart from the variables that the compose file sets.
 */
import { filterValues } from "@/src/base/records.ts";
import { SECRET_ENV_LABEL } from "@/src/model/access/hidden_values.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";

/** Values by the names of their variables. */
export type Proxies = Readonly<Record<string, string>>;

/** Container label: the names of the variables that are from Docker's `config.json`. */
const PROXIES_LABEL = "io.fleet.proxies";

export const PROXY_KINDS = ["http", "https", "ftp", "all", "no"] as const;
const NAMES = PROXY_KINDS.flatMap((kind) => [`${kind}_proxy`, `${kind.toUpperCase()}_PROXY`]);

const nameOf = (variable: string): string => variable.split("=", 1)[0]!;
const namesIn = (list = ""): string[] => list.split(",").filter(Boolean);

/** The proxies among variables of the form `NAME=value`. */
export const proxiesIn = (env: readonly string[]): Proxies =>
  Object.fromEntries(
    env.filter((variable) => NAMES.includes(nameOf(variable)) && variable.includes("="))
      .map((variable) => [nameOf(variable), variable.slice(variable.indexOf("=") + 1)]),
  );

/** The proxies of a service, without those that its file sets. */
export function proxiesOf({ TaskTemplate }: ServiceSpec): Proxies {
  const { Env = [], Labels } = TaskTemplate?.ContainerSpec ?? {};
  const names = namesIn(Labels?.[PROXIES_LABEL]);
  if (names.length === 0) return {};
  return filterValues(proxiesIn(Env), (_, name) => names.includes(name));
}

/**
 * Replaces a service's proxies. A variable that the compose file sets is kept. Upper and lower case
 * count separately: a file with only `HTTP_PROXY` still gets `http_proxy` from `proxies`.
 */
export function withProxies(spec: ServiceSpec, proxies: Proxies): ServiceSpec {
  const container = spec.TaskTemplate?.ContainerSpec ?? {};
  const oldNames = Object.keys(proxiesOf(spec));
  if (oldNames.length + Object.keys(proxies).length === 0) return spec;
  const ofFile = (container.Env ?? []).filter((variable) => !oldNames.includes(nameOf(variable)));
  const namesInFile = new Set(ofFile.map(nameOf));
  const newNames = NAMES.filter((name) => proxies[name] && !namesInFile.has(name)).sort();
  if (oldNames.length + newNames.length === 0) return spec;
  // An address with "@" has a password, so only administrators may see its variable.
  const secretNames = [
    ...namesIn(container.Labels?.[SECRET_ENV_LABEL]).filter((name) => !oldNames.includes(name)),
    ...newNames.filter((name) => proxies[name]!.includes("@")),
  ];
  const Labels = withListLabels(container.Labels, {
    [PROXIES_LABEL]: newNames.join(","),
    [SECRET_ENV_LABEL]: secretNames.sort().join(","),
  });
  const Env = [...ofFile, ...newNames.map((name) => `${name}=${proxies[name]}`)].sort();
  const ContainerSpec = { ...container, Env, Labels };
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
}

/** Adds `lists` to the labels. An empty value in `lists` removes its label. */
function withListLabels(
  labels: Readonly<Record<string, string>> | undefined,
  lists: Readonly<Record<string, string>>,
): Record<string, string> {
  return filterValues(
    { ...labels, ...lists },
    (value, name) => value !== "" || !Object.hasOwn(lists, name),
  );
}

/** Turns the plan of a deployment into the lines that a person reads before it is applied. */
import { composeNameOf } from "./compose_keys.ts";
import type { ChangeText } from "./differences.ts";
import type { ServicePlan, StackPlan } from "./plan.ts";
import { portTexts } from "../../../model/ports/port_texts.ts";
import { PROXY_NAME } from "../../../model/domains/proxy_folder.ts";
import { OPENS_WEB } from "../../../model/domains/web_ports.ts";
import { ingressPorts } from "../../../model/services/service.ts";
import { isPlain } from "../../../model/containers/plain.ts";

/**
 * Describes a deployment plan, with one line per service, per other changed object, and per changed
 * field.
 * @param pruneFlag the flag with which the person's command removes services
 */
export function planLines(plan: StackPlan, prune: boolean, pruneFlag = "--prune"): string[] {
  const lines: string[] = [];
  for (const { Name } of plan.createNetworks) {
    const kept = plan.keptSubnets?.get(Name);
    lines.push(`network ${Name}: is created${kept ? `, and keeps the subnet ${kept}` : ""}`);
  }
  for (const { kind, name, step } of plan.files) {
    if (step === "create") lines.push(`${kind} ${name}: is created`);
    if (step === "rotate") lines.push(`${kind} ${name}: gets a new version`);
    if (step === "labels") lines.push(`${kind} ${name}: gets other labels`);
  }
  for (const service of plan.services) {
    lines.push(...serviceLines(service), ...formLines(service));
    if (service.newData) lines.push(`    ${service.newData}`);
  }
  if (plan.startsProxy) lines.push(`service ${PROXY_NAME}: is created`, `    ${OPENS_WEB}`);
  for (const { Spec } of plan.gone) {
    lines.push(
      prune
        ? `service ${Spec.Name}: is removed`
        : `service ${Spec.Name}: is not in the file and stays; ${pruneFlag} removes it`,
    );
  }
  return lines;
}

function serviceLines({ name, step, spec, changes, replaces }: ServicePlan): string[] {
  if (step === "create") {
    const ports = portTexts(spec.EndpointSpec?.Ports, spec).join(", ");
    return [`service ${name}: is created`, ...ports ? [`    opens ${ports}`] : []];
  }
  if (step === "none") return [`service ${name}: no change`];
  const why = changes.filter((change) => change.replaces).map(({ field }) => composeNameOf(field));
  const tasks = replaces === 1 ? "1 task" : `${replaces} tasks`;
  const head = replaces > 0
    ? `service ${name}: replaces ${tasks} because of ${[...new Set(why)].join(", ")}`
    : `service ${name}: changes in place`;
  // Several fields can hold one key, such as a port and its address.
  const fieldLines = new Set(
    changes.flatMap((change) => change.inFile ?? [change]).map(changeLine),
  );
  return [head, ...fieldLines];
}

/**
 * Docker's published ports bypass the firewall ufw. The iptables chain DOCKER-USER still applies.
 */
const PAST_UFW = "those ports pass ufw, as all of Docker's do: DOCKER-USER can close them";

/**
 * Announces that a service leaves the routing mesh and gets a "plain" container, as Compose would
 * make it. No container is replaced only for that, so it may happen later.
 */
function formLines({ current, spec, changes, isRestart }: ServicePlan): string[] {
  if (current?.form !== "balanced" || !isPlain(spec)) return [];
  const isReplacedNow = changes.some((change) => change.replaces) && !isRestart;
  const when = isReplacedNow ? "" : ", when it is next replaced";
  const lines = [
    `    gets a plain container, with its own address and ports as under Compose${when}`,
  ];
  if (ingressPorts(spec).length > 0) lines.push(`    ${PAST_UFW}`);
  return lines;
}

function changeLine({ field, before, after }: ChangeText): string {
  if (before === "") return `    ${field}: ${after}`;
  return `    ${field}: ${before} -> ${after === "" ? "(nothing)" : after}`;
}

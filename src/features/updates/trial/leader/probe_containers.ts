/**
 * The leader's calls to the node of a task during a safe update: send the probes that the task's
 * container must answer, or list the ports on which it listens.
 */
import { callNode } from "@/src/model/calls/call_node.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { domainPorts, MAX_PROBES, probesOfService, servingTask } from "../probes.core.ts";
import type { Probe } from "../../job/model/update.ts";
import { type OwnPorts, UPDATE_CALLS } from "../../job/model/update_calls.ts";
import type { Run } from "../../job/update_run.leader.ts";
import type { PortAnswer } from "@/src/core/serving/probed_ports.ts";
import { domainName } from "@/src/model/domains/domain.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";

/** The id of the task's container, or an empty text if it has none. */
export const containerOf = ({ Status }: Task): string => Status.ContainerStatus?.ContainerID ?? "";

/**
 * Sends the probe to a running task of its service. Returns the HTTP status, or 0 for a connection
 * without an HTTP answer. Returns null if no task runs, or if nothing listens.
 */
export async function statusAt(run: Run, probe: Probe): Promise<number | null> {
  const task = servingTask(run.store, probe.Service);
  if (!task) return null;
  const args = { container: containerOf(task), probe };
  return await callNode(run, task.NodeID!, UPDATE_CALLS["update-probe"], args, run) ?? null;
}

/** Undefined if the container does not run. */
export async function portsOfTask(run: Run, task: Task): Promise<OwnPorts | undefined> {
  const args = { container: containerOf(task) };
  return await callNode(run, task.NodeID!, UPDATE_CALLS["update-ports"], args, run) ?? undefined;
}

const oldProbes = ({ job }: Run, { Spec }: Service): Probe[] =>
  job.Probes.filter((probe) => probe.Service === Spec.Name);

/** Repeats the old version's probes, except at ports that the new one has dropped. */
export function repeatProbes(
  run: Run,
  service: Service,
  listening: readonly string[],
): Promise<PortAnswer[]> {
  const published = probesOfService(service);
  const isKept = ({ Port }: Probe) =>
    listening.includes(`${Port}/tcp`) || published.some((probe) => probe.Port === Port);
  return Promise.all(oldProbes(run, service).filter(isKept).map((probe) => sendProbe(run, probe)));
}

/** Connects to each port to which a domain leads, unless the old version has answered there. */
export function probeDomains(
  run: Run,
  service: Service,
  oldSpec: ServiceSpec | undefined,
): Promise<PortAnswer[]> {
  const name = service.Spec.Name!;
  const answered = oldProbes(run, service).map(({ Port }) => Port);
  const domains = (service.Domains ?? [])
    .filter(({ To, Port }) => To === undefined && !answered.includes(Port));
  const oldPorts = oldSpec && run.job.Working.includes(name) ? domainPorts(oldSpec, service) : [];
  const byPort = [...Map.groupBy(domains, ({ Port }) => Port)].slice(0, MAX_PROBES);
  return Promise.all(byPort.map(async ([Port, [first]]) => {
    const answer = await sendProbe(run, { Service: name, Port });
    const isNew = !oldPorts.includes(Port);
    return { ...answer, domain: { name: domainName(first!), isNew } };
  }));
}

async function sendProbe(run: Run, probe: Probe): Promise<PortAnswer> {
  const asked = { port: probe.Port, expectsHttp: probe.Host !== undefined };
  const status = await statusAt(run, probe).catch(() => null);
  if (status !== 0 || !probe.Tls) return { ...asked, status };
  // The new version may have given up HTTPS for plain HTTP. An HTTPS server answers that with 400.
  const plainStatus = await statusAt(run, { ...probe, Tls: false }).catch(() => null);
  return { ...asked, status: plainStatus && plainStatus !== 400 ? plainStatus : status };
}

/** Sends the new version of a service the probes that it must answer during a safe update. */
import type { PortAnswer } from "@/src/core/serving/probed_ports.ts";
import { domainName } from "@/src/model/domains/domain.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { domainPorts, MAX_PROBES, probesOfService } from "../probes.core.ts";
import type { Probe } from "../../job/model/update.ts";
import { statusAt } from "./probe_containers.ts";
import type { Run } from "../../job/update_run.leader.ts";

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

/**
 * Before a safe update stops the old version, this records on which ports it listens and which
 * probes it answers. The new version is later required to do the same.
 */
import { retrying } from "@/src/features/volumes/jobs/job_link.calls.ts";
import { exposedProbes, MAX_PROBES, probesOf, servingTask } from "../probes.core.ts";
import { servicesOf } from "../../job/core/records.ts";
import type { OldVersion, Probe } from "../../job/model/update.ts";
import { portsOfTask, statusAt } from "./probe_containers.ts";
import type { Run } from "../../job/update_run.leader.ts";
import type { Service } from "@/src/model/services/service.ts";

export async function observeOldVersion(run: Run): Promise<OldVersion> {
  const { store, stack } = run;
  const published = probesOf(store, stack);
  const answered = await answeredProbes(run, published);

  const services = await Promise.all(
    servicesOf(store, stack).map((service) => observePorts(run, service)),
  );
  const exposed = services
    .flatMap((service) => service.exposed)
    .slice(0, MAX_PROBES - published.length);
  // An exposed port that speaks no HTTP needs no probe, because `Listened` has it already.
  const exposedHttp = (await answeredProbes(run, exposed)).filter(isHttpProbe);
  return {
    Probes: [...answered, ...exposedHttp],
    Listened: Object.fromEntries(services.map(({ name, listening }) => [name, listening])),
  };
}

/**
 * The ports on which a service listens, and probes for those that are exposed but not published.
 * Both lists are empty if the service does not run, or its node does not answer.
 */
async function observePorts(
  run: Run,
  service: Service,
): Promise<{ name: string; listening: readonly string[]; exposed: Probe[] }> {
  const name = service.Spec.Name!;
  // Each try finds the task anew, because it may be replaced meanwhile. So no node id is given.
  const ports = await retrying(run, "", async () => {
    const task = servingTask(run.store, name);
    return task && await portsOfTask(run, task);
  }).catch(() => undefined);
  if (!ports) return { name, listening: [], exposed: [] };
  return { name, listening: ports.Listening, exposed: exposedProbes(service, ports) };
}

async function answeredProbes(run: Run, probes: readonly Probe[]): Promise<Probe[]> {
  const answered = await Promise.all(probes.map((probe) => workingForm(run, probe)));
  return answered.filter((probe) => probe !== undefined);
}

/** What a port has done with a probe. */
type Answer =
  | { readonly kind: "closed" }
  | { readonly kind: "not-http" }
  | { readonly kind: "http"; readonly status: number };

/** The probe as HTTP, HTTPS or a bare connection, whichever works. Undefined for a closed port. */
async function workingForm(run: Run, probe: Probe): Promise<Probe | undefined> {
  const nodeId = servingTask(run.store, probe.Service)?.NodeID ?? "";
  const plainAnswer = await send(run, nodeId, probe);
  if (plainAnswer.kind === "closed") return undefined;
  // An HTTPS server closes a plain connection, or answers it with an error or a redirect.
  const mayBeTls = isHttpProbe(probe) && !isSuccess(plainAnswer);
  if (mayBeTls) {
    const secure = { ...probe, Tls: true };
    const secureAnswer = await send(run, nodeId, secure);
    if (secureAnswer.kind === "http") return requiredForm(secure, secureAnswer);
  }
  return requiredForm(probe, plainAnswer);
}

async function send(run: Run, nodeId: string, probe: Probe): Promise<Answer> {
  const status = await retrying(run, nodeId, () => statusAt(run, probe));
  if (status === null) return { kind: "closed" };
  return status === 0 ? { kind: "not-http" } : { kind: "http", status };
}

/** Where the old version spoke no HTTP or had a server error, the new one must only accept. */
function requiredForm(probe: Probe, answer: Answer): Probe {
  const hasServed = answer.kind === "http" && answer.status < 500;
  return hasServed ? probe : { Service: probe.Service, Port: probe.Port };
}

/** A probe without a `Host` header only opens a connection. */
const isHttpProbe = ({ Host }: Probe): boolean => Host !== undefined;

const isSuccess = (answer: Answer): boolean =>
  answer.kind === "http" && answer.status >= 200 && answer.status < 300;

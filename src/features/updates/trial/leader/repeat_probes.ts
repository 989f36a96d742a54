/**
 * Sends the new version of a service the probes that its old version answered before a safe update.
 * The answers show whether the new version works.
 */
import type { Service } from "@/src/model/services/service.ts";
import { type Answer, isWorse } from "@/src/features/stacks/verdict/observation.model.ts";
import { probesOfService } from "../probes.core.ts";
import type { Probe } from "../../job/model/update.ts";
import { statusAt } from "./probe_containers.ts";
import type { Run } from "../../job/update_run.leader.ts";

/** Proxies and apps answer with these statuses while an app starts or migrates. */
const STILL_STARTING = [502, 503, 504];

/** Repeats the old version's probes, except at ports that the new one has dropped. Errors first. */
export async function sendProbes(
  run: Run,
  service: Service,
  listening: readonly string[],
): Promise<Answer[]> {
  const { Name, Mode } = service.Spec;
  const published = Mode?.Replicated?.Replicas === 0 ? [] : probesOfService(service);
  const isKept = (port: number) =>
    listening.includes(`${port}/tcp`) || published.some(({ Port }) => Port === port);
  const probes = run.job.Probes.filter((probe) => probe.Service === Name && isKept(probe.Port));
  const answers = await Promise.all(probes.map((probe) => sendProbe(run, probe)));
  return answers.sort((a, b) => Number(isError(b)) - Number(isError(a)));
}

/** The answer's `status` is the HTTP status, 0 for an answer that is not HTTP, or null for none. */
async function sendProbe(run: Run, probe: Probe): Promise<Answer> {
  const status = await statusAt(run, probe).catch(() => null);
  if (status !== 0 || !probe.Tls) return { probe, status };
  // The new version may have given up HTTPS for plain HTTP. An HTTPS server answers that with 400.
  const plainStatus = await statusAt(run, { ...probe, Tls: false }).catch(() => null);
  return { probe, status: plainStatus && plainStatus !== 400 ? plainStatus : status };
}

/** Whether the answer is a server error that a starting app does not explain, such as 500. */
export const isError = (answer: Answer): boolean =>
  isWorse(answer) && !!answer.status && !STILL_STARTING.includes(answer.status);

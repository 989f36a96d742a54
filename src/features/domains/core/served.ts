/** Decides from the nodes' answers which addresses of a service are served. */
import { withCause } from "@/src/base/errors.ts";
import { judgeService } from "@/src/core/serving/judge.ts";
import { domainName } from "@/src/model/domains/domain.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import { servedPorts } from "@/src/model/ports/served_ports.ts";
import type { Service } from "@/src/model/services/service.ts";
import { proxyOf } from "@/src/model/domains/web_ports.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { isUp, withCrashes } from "@/src/model/tasks/task_restarts.ts";
import { isLoopback } from "@/src/model/ports/port_addresses.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import { listDomains, type ListedDomain } from "../model/listed_domain.ts";
import type { Served, ShutPort, Sighting } from "../model/served.ts";
import type { TaskPorts } from "../model/proxy_calls.ts";
import { closedPlace } from "@/src/model/ports/public_ports.ts";

const MAX_ASKED_TASKS = 3;
const MAX_ASKED_PROXIES = 16;
const MAX_SHOWN = 3;

export interface Answers {
  /** The sockets of each asked task; undefined if its node cannot tell. */
  readonly sockets: readonly (TaskPorts["Listening"] | undefined)[];
  /** By the id of each node whose proxy has answered: the ids of the services that it knows. */
  readonly proxies: ReadonlyMap<string, readonly string[]>;
}

const liveTasks = (view: View, id: string | undefined): Task[] =>
  [...view.tasksOfService(id ?? "")].filter(({ DesiredState, NodeID = "" }) =>
    ["ready", "running"].includes(DesiredState) &&
    view.get("node", NodeID)?.Status.State === "ready"
  );

/** The tasks of the service, and the nodes of the proxy, that can answer. */
export function whomToAsk(view: View, { ID, Domains }: Service) {
  const hasProgram = ({ Status }: Task) => isUp(Status) || Status.State === "starting";
  return {
    tasks: liveTasks(view, ID).filter(hasProgram).slice(0, MAX_ASKED_TASKS),
    proxies: (Domains ? liveTasks(view, proxyOf(view)?.ID) : [])
      .filter(({ Status }) => isUp(Status)).map(({ NodeID }) => NodeID!)
      .slice(0, MAX_ASKED_PROXIES),
  };
}

export function servedOf(view: View, service: Service, answers: Answers, nowMs: number): Served {
  const targets = servedPorts(service)
    .flatMap(({ Protocol, Count, TargetPort }) =>
      (Protocol || "tcp") === "tcp" && !Count ? TargetPort ?? [] : []
    );
  const Closed = [...view.all("node")].flatMap((node) => closedPlace(view, service, node) ?? []);
  const Shut = shutPort(view, service, answers, nowMs);
  return {
    ...(Shut && { Shut }),
    ...(Closed.length > 0 && { Closed }),
    Ports: [...new Set(targets)].map((Target) => ({ Target, ...atPort(service, Target, answers) })),
    Domains: (service.Domains ? listDomains(view, nowMs) : [])
      .filter(({ ServiceID }) => ServiceID === service.ID)
      .map((domain) => ({
        ...{ Name: domain.Name, ...(domain.Signer && { Signer: domain.Signer }) },
        ...atDomain(view, service, domain, answers),
      })),
  };
}

function shutPort(
  view: View,
  service: Service,
  answers: Answers,
  nowMs: number,
): ShutPort | undefined {
  const [shut] = (service.Domains ?? []).filter(({ To }) => To === undefined).flatMap((domain) => {
    const { Why } = atPort(service, domain.Port, answers);
    return Why ? { Domain: domainName(domain), Why } : [];
  });
  if (!shut) return undefined;
  const { answer, state, why } = judgeService(view, service, { nowMs });
  if (answer === "rests") return undefined;
  // Only a container shows that its port is closed.
  if (answers.sockets.length === 0 && answer !== "fails") return undefined;
  if (answer !== "fails") return shut;
  // The sockets tell more than the judge: they name the ports that are open.
  const Failure = state === "unreachable"
    ? withCause(`does not serve ${shut.Domain}`, shut.Why)
    : why;
  return { ...shut, Failure };
}

function atPort({ Spec }: Service, port: number, { sockets }: Answers): Sighting {
  const all = sockets.flatMap((some) => some ?? []);
  const isInner = ({ Address }: { Address: string }) => isLoopback(Address.replace(/[[\]]/g, ""));
  const here = all.filter(({ Port }) => Port === port);
  if (!here.every(isInner)) return { State: "served" };
  if (here.length > 0) {
    const Why =
      `the program listens on port ${port} of the container's loopback only: let it listen on 0.0.0.0`;
    return { State: "closed", Why };
  }
  if (sockets.includes(undefined)) return { State: "unchecked" };
  const others = [...new Set(all.filter((one) => !isInner(one)).map(({ Port }) => Port))];
  const Why = others.length > 0
    ? `nothing listens on port ${port} in the container, only on ${
      others.slice(0, MAX_SHOWN).join(", ")
    }: if that stays so, correct the port`
    : `nothing listens on port ${port} in the container: see "fleet logs ${Spec.Name}"`;
  return { State: "pending", Why };
}

function atDomain(
  view: View,
  service: Service,
  { Name, To, Port, Signer, Problem, Reason }: ListedDomain,
  answers: Answers,
): Omit<Served["Domains"][number], "Name" | "Signer"> {
  const serving = [...answers.proxies].filter(([, ids]) => To || ids.includes(service.ID))
    .map(([id]) => id);
  const obstacles = proxyObstacles(view, serving).slice(0, MAX_SHOWN).join("; ");
  if (serving.length === 0) {
    if (obstacles) return { State: "closed", Why: obstacles };
    if (Problem && !Reason) return { State: "closed", Why: Problem };
    const Why = `the proxy does not have ${Name} yet: see "fleet domain ls"`;
    return { State: "pending", Why, IsNew: true };
  }
  if (Reason === "certificate-pending" && !Signer) {
    return { State: "pending", Why: `${Problem}: see "fleet domain ls"`, IsNew: true };
  }
  // An expiring certificate, or the cluster's in place of a public one, is still served.
  const remark = Reason === "closed-port" || Reason === "no-task" ? undefined : Problem;
  if (remark && !Signer) return { State: "closed", Why: remark };
  const behind = To ? { State: "served" as const } : atPort(service, Port, answers);
  if (behind.Why) return behind;
  const Why = [obstacles, remark].filter(Boolean).join("; ");
  const On = serving.map((id) => nodeName(view.get("node", id)!)).sort().slice(0, MAX_SHOWN);
  // A proxy that has yet to start, to reload or to fail can change the answer.
  const isOpen = !obstacles &&
    serving.length < Math.min(liveTasks(view, proxyOf(view)?.ID).length, MAX_ASKED_PROXIES);
  return {
    ...behind,
    ...(Why && { Why }),
    ...((obstacles || isOpen) && { On }),
    ...(isOpen && { IsNew: true }),
  };
}

/** Why the proxy does not run on other nodes than `serving`. */
function proxyObstacles(view: View, serving: readonly string[]): string[] {
  const id = proxyOf(view)?.ID ?? "";
  const tasks = withCrashes(view.tasksOfService(id))
    .sort((a, b) => timeMs(b.CreatedAt) - timeMs(a.CreatedAt));
  const down = liveTasks(view, id).filter(({ Status }) => !isUp(Status));
  const failures = down.filter(({ NodeID }) => !serving.includes(NodeID!)).flatMap(({ NodeID }) =>
    tasks.filter((task) => task.NodeID === NodeID).slice(0, 2)
      .find(({ Status }) => Status.Err)?.Status ?? []
  );
  const pullErrors = failures.filter(({ Fault }) => Fault?.Pull).map(({ Err }) => Err);
  const otherErrors = failures.filter(({ Fault }) => !Fault?.Pull).map(({ Err }) => Err);
  // The error of a pull is long, and differs between nodes by details such as a source port.
  const causes = [...pullErrors.sort().slice(0, 1), ...otherErrors];
  return [...new Set(causes)].sort().map((cause) => withCause("the proxy does not start", cause));
}

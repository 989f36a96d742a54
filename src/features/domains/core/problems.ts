import { listDomains, secureHosts } from "../model/listed_domain.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { fileStep } from "@/src/core/problems/change_step.ts";
import { judgeService } from "@/src/core/serving/judge.ts";
import { authorityOf } from "../model/certificate.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import { proxyOf } from "@/src/model/domains/web_ports.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import { action, type Check, fine, type Problem } from "@/src/model/problem.ts";
import type { NextStep } from "@/src/model/app_verdict.ts";
import { domainsByService } from "../model/served_domains.ts";
import { openPortProblems } from "@/src/model/domains/open_ports.ts";
import { mayUseClear } from "@/src/model/networks/clear_paths.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { isUp } from "@/src/model/tasks/task_restarts.ts";
import { portsOf } from "./receiver_assignments.ts";
import { causeSuffix, withCause } from "@/src/base/errors.ts";

/** At most this many working domains are listed. */
const MAX_NAMED = 50;

export function* problems(view: View, nowMs: number): Iterable<Check> {
  // The record of a removed domain stays until its certificate ends.
  const hosts = new Set(secureHosts(view));
  const failed = [...view.all("certificate")].filter(({ Problem, Spec }) =>
    Problem && hosts.has(Spec.Name)
  );
  for (const { Spec: { Name }, Problem = "" } of failed) {
    yield {
      ...problemOf(Name, Problem),
      Kind: "domain-certificate",
      Title: "A domain has no certificate that browsers trust",
      Actions: [action("Order again…", `#/domains/retry/${Name}`)],
    };
  }
  yield* unsentEmail(view);
  yield* receiverProblems(view);
  for (const { service, domains } of domainsByService(view)) {
    yield* openPortProblems(service.Spec, domains);
  }
  const told = new Set(failed.map((certificate) => certificate.Problem));
  let named = 0;
  for (
    const { Name, Problem, Reason, To, Service, ServiceID, Port, Until } of listDomains(view, nowMs)
  ) {
    if (Problem && Reason === "closed-port") {
      yield {
        ...problemOf(Name, Problem),
        Kind: "domain-port",
        Title: "A domain leads to a closed port",
        ...(mayStillOpen(view, ServiceID, nowMs) && { Severity: "notice" }),
        Services: [Service],
        WayOut:
          `give the domain the program's port (${Name}:PORT), or let the program listen on 0.0.0.0:${Port}`,
        Next: portStep(view, ServiceID, Port),
      };
    } else if (Problem && !told.has(Problem)) {
      // A service without tasks, like the proxy, was stopped or has a problem of its own.
      const isNotice = Reason !== undefined && !(Reason === "no-proxy" && isProxyOff(view));
      const Services = Service ? [Service] : [];
      yield {
        ...problemOf(Name, Problem),
        ...(Reason === "no-proxy" && stoppedProxy(view)),
        ...(!proxyOf(view) && removedProxy(ServiceID && Service)),
        Severity: isNotice ? "notice" : "warning",
        Services,
      };
    }
    if (Problem || named++ >= MAX_NAMED) continue;
    const until = Until === undefined ? "" : `, certificate until ${Until.slice(0, 10)}`;
    yield fine(`domain ${Name}`, `leads to ${To ?? `${Service}:${Port}`}${until}`);
  }
}

/** A port that a starting program has not opened yet is no fault. */
function mayStillOpen(view: View, id: string, nowMs: number): boolean {
  return judgeService(view, view.get("service", id)!, { nowMs }).state !== "unreachable";
}

/** No task of the proxy is on its way, so the list has no problem of that service. */
const isProxyOff = (view: View): boolean =>
  ![...view.tasksOfService(proxyOf(view)?.ID ?? "")]
    .some(({ DesiredState }) => ["ready", "running"].includes(DesiredState));

/** The cause and its command, if a person has stopped the proxy. */
function stoppedProxy(view: View): Pick<Problem, "Plain" | "WayOut" | "Next"> | undefined {
  const proxy = proxyOf(view);
  if (!proxy || !isStopped(proxy.Spec)) return undefined;
  const name = proxy.Spec.Name ?? proxy.ID;
  const Command = `fleet start ${shellWord(name)}`;
  return {
    Plain: `${name}, which serves all domains, is stopped`,
    WayOut: Command,
    Next: { Aim: "To start it", Command },
  };
}

/** @param service empty for the dashboard's domain */
function removedProxy(service: string): Pick<Problem, "WayOut" | "Next"> {
  const Command = service
    ? `fleet service update --force ${shellWord(service)}`
    : "fleet ui enable";
  return { WayOut: Command, Next: { Aim: "To bring the proxy back", Command } };
}

/** A command that sets the label anew would drop its other domains and options. */
function portStep(view: View, id: string, port: number): NextStep {
  const service = view.get("service", id)!;
  const rule = `The program must listen on 0.0.0.0:${port}, or the domain must name its port`;
  return fileStep(service, `${rule}. To change that`) ?? {
    Aim: `${rule}. To see the label that sets it`,
    Command: `fleet service inspect --pretty ${shellWord(service.Spec.Name ?? id)}`,
  };
}

const problemOf = (name: string, Sentence: string): Problem => ({
  Kind: "domain-unserved",
  Severity: "warning",
  Subject: `domain ${name}`,
  Title: "A domain has a problem",
  Sentence,
  WayOut: `after fixing it: fleet domain retry ${shellWord(name)}`,
  Page: "#/domains",
});

function* unsentEmail(view: View): Iterable<Problem> {
  const { Web = {} } = clusterOf(view) ?? {};
  const account = Web.Accounts?.find(({ Authority }) => Authority === authorityOf(Web));
  if (!account?.Problem || account.Email === (Web.Email ?? "")) return;
  yield {
    Kind: "domain-email",
    Severity: "warning",
    Subject: "domains",
    Title: "The certificate authority lacks the mail address",
    Sentence: withCause("the authority has not accepted the mail address", account.Problem),
    WayOut: "fleet tries again; correct a wrong address with fleet domain set --email",
    Page: "#/domains",
  };
}

/** The nodes whose broken receiver keeps the proxies of other nodes from their tasks. */
function* receiverProblems(view: View): Iterable<Problem> {
  const proxies = [...view.tasksOfService(proxyOf(view)?.ID ?? "")]
    .filter(({ Status }) => isUp(Status));
  for (const node of view.all("node")) {
    const reason = node.Description?.Receiver?.Problem;
    if (!reason || node.Status.State !== "ready") continue;
    if (proxies.every(({ NodeID }) => NodeID === node.ID)) continue;
    const names = servicesWithDomains(view, node);
    if (names.length === 0) continue;
    const fate = mayUseClear(view, node) ? "are about to lose" : "cannot reach";
    yield {
      Kind: "domain-receiver",
      Severity: "error",
      Subject: nodeName(node),
      Title: "Domains do not reach a machine's apps",
      Sentence: `the proxies of other nodes ${fate} ${
        names.join(", ")
      }, because the container that decrypts their requests does not work${causeSuffix(reason)}`,
      WayOut: "mend this on the node, which needs the image of fleet-proxy; its agent tries again",
      Page: `#/node/${node.ID}`,
    };
  }
}

function servicesWithDomains(view: View, node: Node): string[] {
  const names = [...view.tasksOfNode(node.ID)]
    .filter(({ Status }) => isUp(Status))
    .flatMap(({ ServiceID = "" }) => view.get("service", ServiceID) ?? [])
    .filter((service) => portsOf(service).length > 0)
    .map(({ ID, Spec }) => Spec.Name ?? ID);
  return [...new Set(names)].sort();
}

import { parseHostPort } from "@/src/base/addresses.ts";
import { jsonText } from "@/src/base/printable.ts";
import { FleetError, withCause } from "@/src/base/errors.ts";
import type { ApiInfo, ApiNode, FleetInfo } from "@/src/client/api_types.ts";
import { type ApiClient, ConnectError, isPermission } from "@/src/client/client.ts";
import { EXIT } from "../exit_codes.ts";
import { settledNodes } from "../node/settled.ts";
import { choice } from "../spec/values.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import {
  appFindings,
  appVerdicts,
  clusterFindings,
  healthCheckNotes,
  NO_LIST,
  ownFindings,
} from "./cluster.ts";
import { type Finding, findingOf, findingsText, note, trouble, warning } from "./findings.ts";
import { doctorIngress } from "./ingress.ts";
import { managerContact } from "./worker.ts";
import {
  type ManagerCounts,
  quorumCheck,
  stepWithoutQuorum,
  WITHOUT_STATE,
} from "@/src/model/cluster/tolerance.ts";
import { hostname } from "@/src/client/nodes.ts";
import { screenWidth, showLines } from "../show.ts";
import { doctorScreen } from "./screen.ts";
import { checkOwnNode } from "./prober.ts";
import { ENGINE_GONE } from "@/src/base/fault_kinds.ts";
import { callMachine } from "@/src/client/call_machine.ts";
import { MACHINE_CALLS } from "@/src/model/calls/kernel_calls.ts";
import { frozenEngine } from "@/src/features/checkups/model/node_checks.ts";
import type { ProblemList } from "@/src/model/problem.ts";

/** If `/info` takes longer, the agent is asked about its engine. */
const SUSPECT_MS = 2_000;
/** A working agent gives one of the two answers within this time. */
const GIVE_UP_MS = 45_000;

const DATA_PORT = 4789;

export const verb = defineVerb({
  define: (command) =>
    command
      .argument("[ingress]", "Only test every published port on every node")
      .flag("--local", "Check this node only")
      .flag("-q, --quiet", "Show problems only")
      .value("--format <string>", "text (default) or json", choice("text", "json"))
      .addHelpText(
        "after",
        "\nChecks engines, kernels, disks, clocks, certificates, the managers' quorum, versions, services and\n" +
          "pending tasks, and the network between all nodes: TCP to the managers, and names and full-size packets\n" +
          "through the overlay networks. The dashboard shows the same problems. The exit code is 1 if there is an\n" +
          "error.",
      )
      .examples(
        "fleet doctor",
        "fleet doctor ingress",
        "fleet doctor --quiet",
        "fleet doctor --format json",
      ),
  async run(context, [subject], flags) {
    if (subject === "ingress") return await doctorIngress(context, flags.format === "json");
    if (subject !== undefined) {
      throw new FleetError("invalid", `unknown check "${subject}": the only one is "ingress"`);
    }
    const findings = await look(context, flags.local ?? false);
    const shown = findings.filter(({ level }) => !flags.quiet || level !== "ok");
    const { client, env } = context;
    if (flags.format === "json") env.stdout.write(`${jsonText(shown, 2)}\n`);
    else if (!env.stdout.isTTY) env.stdout.write(findingsText(findings, flags.quiet));
    else {
      const list = flags.local ? NO_LIST : await appVerdicts(client);
      showLines(env, doctorScreen(findings, list, screenWidth(env)));
    }
    return findings.some(({ level }) => level === "error") ? EXIT.failed : EXIT.ok;
  },
});

async function look(context: VerbContext, local: boolean): Promise<Finding[]> {
  const { client } = context;
  const found: Finding[] = [];
  const answer = await infoUnlessFrozen(client).catch((error: unknown) => {
    if (error instanceof ConnectError) return error;
    const text = withCause("not checked, because this node does not describe itself", error);
    if (!local) found.push(trouble("cluster", text, "mend that cause, or ask another manager"));
    return {} as ApiInfo;
  });
  if (answer instanceof ConnectError) return [unreached(client.host, answer)];
  if ("level" in answer) {
    const text = "not checked, because this node does not describe itself";
    return local
      ? [answer]
      : [answer, trouble("cluster", text, "mend that, or ask another manager")];
  }
  const { Swarm, Name } = answer;
  const state = Swarm?.LocalNodeState ?? "inactive";
  const here = Name ?? "this node";
  if (state === "error") {
    found.push(trouble(here, Swarm?.Error ?? "its data cannot be read", "fleet recover"));
  }
  if (state === "locked") found.push(trouble(here, "this manager is locked", "fleet unlock"));
  if (local || !Swarm?.ControlAvailable) {
    const { findings, health } = await checkOwnNode(context, here);
    found.push(...findings);
    const managers = (Swarm?.RemoteManagers ?? []).map(({ Addr }) => Addr);
    if (["active", "pending"].includes(state) && !Swarm?.ControlAvailable) {
      found.push(await managerContact(client, here, managers, health));
    }
    if (Swarm?.LocalNodeState === "inactive") found.push(note(here, "it is not in a cluster"));
    else if (!local && state === "active") {
      const hosts = managers.map((address) => parseHostPort(address, 0).host);
      const at = hosts.length > 0 ? `, at ${hosts.join(" or ")}` : "";
      found.push(note(here, `it is a worker: to see all nodes, run this on a manager${at}`));
    }
    return found;
  }
  const info = await client.get<FleetInfo & ManagerCounts & { Nodes?: number }>("/fleet/info");
  if (info.OnlyStacks) return [...await ownFindings(client), ...await healthCheckNotes(client)];
  const members = info.Nodes === 0
    ? trouble(here, WITHOUT_STATE.Sentence, WITHOUT_STATE.WayOut)
    : findingOf(quorumCheck(info));
  if (members.level === "error") {
    // Without a leader, this node cannot check the other nodes, and its list of nodes may be old.
    const others = (await client.get<ApiNode[]>("/nodes")).filter(({ ID }) => ID !== Swarm.NodeID);
    const { Command } = stepWithoutQuorum(info.Voters ?? 0);
    return [
      ...found,
      members,
      ...(await checkOwnNode(context, here)).findings,
      ...others.map((node) => warning(hostname(node), "not checked: the quorum is lost", Command)),
    ];
  }
  const nodes = await settledNodes(context, await frozenNodes(client));
  const dataPort = Swarm.Cluster?.DataPathPort || DATA_PORT;
  return [
    ...found,
    ...await clusterFindings(context, { nodes, selfId: Swarm.NodeID ?? "", dataPort }),
    ...await appFindings(client),
    ...await healthCheckNotes(client),
  ];
}

/** The answer to `/info`, which the agent gets from its engine, or the reason why there is none. */
async function infoUnlessFrozen(client: ApiClient): Promise<ApiInfo | Finding> {
  const done = new AbortController();
  const { signal } = done;
  const { promise: cause, resolve } = Promise.withResolvers<Finding>();
  const askAgent = async (): Promise<void> => {
    const { Engine } = await callMachine(client, undefined, MACHINE_CALLS.health, {}, signal);
    if (Engine.Frozen) resolve(findingOf(frozenEngine("this node", Engine.Frozen)));
  };
  const silent = trouble(
    "this node",
    `its agent takes requests, but has answered none within ${GIVE_UP_MS / 1000} s`,
    "systemctl restart fleet; its log: journalctl -u fleet",
  );
  const timers = [
    setTimeout(() => askAgent().catch(() => {}), SUSPECT_MS),
    setTimeout(() => resolve(silent), GIVE_UP_MS),
  ];
  try {
    return await Promise.race([client.get<ApiInfo>("/info", { signal }), cause]);
  } finally {
    timers.forEach(clearTimeout);
    done.abort();
  }
}

/** The names of the nodes that are silent because of their engines. Waiting for them is no use. */
async function frozenNodes(client: ApiClient): Promise<string[]> {
  const list = await client.get<ProblemList>("/fleet/problems").catch(() => undefined);
  return (list?.Problems ?? []).filter(({ Kind }) => ENGINE_GONE.some((gone) => gone === Kind))
    .map(({ Subject }) => Subject);
}

/** The finding for an agent that gave no answer. */
export function unreached(host: string, error: ConnectError): Finding {
  const start = "systemctl start fleet; its log: journalctl -u fleet";
  const wayOut = isPermission(error.cause)
    ? "sudo fleet doctor; after joining a group, log in again"
    : /^(tcp|ssh|https):/.test(host)
    ? "check the address and your access to it, or run fleet doctor on that machine"
    : start;
  return trouble("this node", error.message, wayOut);
}

import { shellWord } from "../../base/shell_words.ts";
import { minuteText, timeMs } from "../../model/meta.ts";
import { type Node, nodeName } from "../../model/nodes/node.ts";
import type { View } from "../../model/view.ts";
import { hostNameNotes } from "../../model/networks/host_name_notes.ts";
import { slotsInNeed } from "../data/location/node_tasks.ts";
import { action, type Check, fine, type Problem } from "../../model/problem.ts";
import { DOCTOR } from "../../model/app_words.ts";
import type { Action, NextStep } from "../../model/app_verdict.ts";
import type { Managers } from "../../model/cluster/tolerance.ts";
import { idleMachines } from "./absent_nodes.ts";
import { isWanted } from "./failures.ts";
import type { Absence } from "../../model/nodes/absence.ts";
import { isShutOut } from "../../model/upgrade/format.ts";
import {
  ENGINE_GONE,
  type EngineGone,
  FAULT_KINDS,
  type FaultRule,
} from "../../base/fault_kinds.ts";
import { causeSuffix } from "../../base/errors.ts";

const REBOOT_MS = 15 * 60_000;
const TITLES: Readonly<Record<EngineGone, string>> = {
  "engine-frozen": "Docker Engine is frozen",
  "engine-stopped": "Docker Engine is stopped",
};

/** What is known of the nodes besides their records. */
interface Contacts extends Managers {
  absenceOf(node: Node): Absence | undefined;
}

export function* nodeChecks(view: View, managers: Contacts, nowMs: number): Iterable<Check> {
  for (const node of view.all("node")) yield* ofNode(view, node, managers, nowMs);
  for (const { node, text, fix } of hostNameNotes([...view.all("node")])) {
    const said = fine(node, text);
    yield fix ? { ...said, Kind: "node-renamed", Severity: "notice", WayOut: fix } : said;
  }
}

function* ofNode(view: View, node: Node, known: Contacts, nowMs: number): Iterable<Check> {
  const { ID, Status: { State, Message }, Spec: { Availability = "active" } } = node;
  const name = nodeName(node);
  const own = { Subject: name, Page: `#/node/${ID}`, Severity: "error" } as const;
  // A machine that joined twice appears as two nodes with the same name.
  const word = [...view.nodesNamed(name)].some((other) => other.ID !== ID) ? ID : shellWord(name);
  const log = `look at its agent's log: journalctl -u fleet on ${name}`;
  const Severity = mayBeOff(view, node, nowMs) ? "notice" : undefined;
  const lost = { ...own, Title: "Machine does not answer", ...(Severity && { Severity } as const) };
  const engine = engineProblem(node);
  // People drain a machine and stop its engine in order to work on it.
  if (engine) return yield { ...engine, ...(Severity && { Severity }) };
  if (State !== "ready") {
    const dated = certificateByClock(node, nowMs);
    const now = Severity ? `drained, and ${State}` : State + causeSuffix(Message);
    const said = { ...lost, Sentence: now + dated };
    const WayOut = (dated && "check the managers' clocks (timedatectl); if they are right, ") +
      (ID === known.selfId ? log : wayBack(view, node, word, known.absenceOf(node)));
    const since = node.DownSince ? ` since ${minuteText(node.DownSince)}` : "";
    const Actions = ID === known.selfId ? [] : removal(view, node, known.absenceOf(node));
    // Every node is unknown for a moment after a change of leader.
    return yield State === "unknown"
      ? { ...said, Kind: "node-unknown", Severity: "notice", WayOut }
      : {
        ...said,
        Kind: "node-down",
        ...(!dated && ID !== known.selfId && {
          Plain: `the machine does not answer${since}`,
          Next: firstAid(known.absenceOf(node), name),
        }),
        WayOut,
        Actions,
      };
  }
  if (known.silentNodes?.includes(ID)) {
    const Sentence = "its agent has sent no sign of life";
    return yield {
      ...lost,
      Kind: "node-silent",
      Severity: Severity ?? "warning",
      Sentence,
      WayOut: cureOf(undefined, name),
    };
  }
  const { addr = "", reachable = true } = known.managers.find(({ nodeId }) => nodeId === ID) ?? {};
  const manager = { ...own, Kind: "manager-unreachable", Title: "Manager is not reachable" };
  if (/^(0\.0\.0\.0|\[::\]):/.test(addr)) {
    yield {
      ...manager,
      Sentence: `its address as a manager is ${addr}, where no other node can reach it`,
      WayOut:
        `fleet node demote ${word}, wait until fleet doctor on ${name} calls it a worker, then fleet node promote ${word}`,
    };
  } else if (!reachable && !isShutOut(view, node)) {
    const Sentence = "the other managers cannot reach its port for managers (2377)";
    const seen = node.Status.Addr;
    const mayBeBehindNat = seen && !node.Tunnel &&
      !addr.replace(/[[\]]/g, "").startsWith(`${seen}:`);
    const WayOut = mayBeBehindNat
      ? `fleet network wireguard on, if it is behind NAT (it connects from ${seen}); otherwise check the firewall`
      : `check that the firewall lets the managers reach that port, and that ${name} still runs`;
    yield { ...manager, Severity: "warning", Sentence, WayOut };
  } else if (Availability === "active") yield fine(name, "ready");
  if (Availability !== "active") {
    const Sentence = `ready, but ${Availability}: it takes no tasks`;
    const WayOut = `fleet node update --availability active ${word}`;
    const inactive = { ...own, Kind: "node-inactive", Sentence, WayOut };
    const Actions = [action("Activate…", `${own.Page}/activate`)];
    yield keepsAppsWaiting(view)
      ? {
        ...inactive,
        Severity: "warning",
        Title: "No machine takes apps",
        Plain: `it is ${
          Availability === "drain" ? "drained" : "paused"
        }, and no other machine takes apps`,
        Next: { Aim: "To let it run apps again", Command: WayOut, Actions },
        Actions,
      }
      : { ...inactive, Severity: "notice" };
  }
  yield* faultsOf(node);
  const { Problem, Problems = [] } = node.Description?.Overlay ?? {};
  for (const Sentence of new Set([Problem, ...Problems])) {
    const Title = "Networks do not work on a machine";
    const WayOut = "mend this on the node; its agent notices by itself";
    if (Sentence) yield { ...own, Kind: "node-network", Title, Sentence, WayOut };
  }
}

const keepsAppsWaiting = (view: View): boolean =>
  idleMachines(view).length > 0 &&
  [...view.all("task")].some((task) => task.Status.State === "pending" && isWanted(task));

/** A manager with a wrong clock refuses nodes that are in order. */
function certificateByClock(
  { CertificateBegin = "", CertificateExpiry = "" }: Node,
  nowMs: number,
): string {
  const clock = "; by this manager's clock, its certificate";
  if (nowMs < Date.parse(CertificateBegin)) return `${clock} is not valid yet`;
  return nowMs > Date.parse(CertificateExpiry) ? `${clock} has expired` : "";
}

/** People drain a node to reboot it or to switch it off. A manager is soon missed in the quorum. */
function mayBeOff(view: View, node: Node, nowMs: number): boolean {
  if (node.Spec.Availability !== "drain" || neededData(view, node).length > 0) return false;
  return node.Role !== "manager" || node.Status.State !== "down" ||
    nowMs - timeMs(node.DownSince) < REBOOT_MS;
}

function neededData(view: View, node: Node): string[] {
  return [...view.all("volume")].filter((volume) =>
    volume.Places.some(({ NodeID, Shared }) => NodeID === node.ID && !Shared) &&
    slotsInNeed(view, volume, node.ID).length > 0
  ).map(({ ID }) => ID).sort();
}

/** `absence` is undefined until probes have found the cause. */
function cureOf(absence: Absence | undefined, name: string): string {
  switch (absence) {
    case "machine-silent":
      return "its machine does not answer, so check its power and its network";
    case "agent-silent":
      return "start its agent (systemctl start fleet)";
    case "agent-refused":
      return `its agent runs and gets no session, so check its clock (timedatectl set-ntp true), and run fleet doctor on ${name}`;
    case undefined:
      return `check that its machine is on, and run fleet doctor on ${name}`;
  }
}

/** The first step of {@link cureOf}. It never removes the node. */
function firstAid(absence: Absence | undefined, name: string): NextStep {
  if (absence === "agent-silent") {
    return {
      Aim: `It is on. To start its agent, type on ${name}`,
      Command: "systemctl start fleet",
    };
  }
  const Aim = absence === "agent-refused"
    ? `Its agent runs and gets no session. Check its clock, and type on ${name}`
    : "Check its power and its network. If it stays off";
  return { Aim, Command: DOCTOR };
}

/** Never advises removing a node whose agent runs, or one with data that services need. */
function wayBack(view: View, node: Node, word: string, absence: Absence | undefined): string {
  const cure = cureOf(absence, nodeName(node));
  const held = neededData(view, node);
  if (held.length > 0) return `${cure}: it has the data of ${held.join(", ")}`;
  if (absence === "agent-refused") return cure;
  const demote = node.Spec.Role === "manager" ? `fleet node demote ${word}, then ` : "";
  return `${cure}; if it is gone for good, ${demote}fleet node rm --force ${word}`;
}

/** The button for the first command of {@link wayBack}, if that advises a removal. */
function removal(view: View, node: Node, absence: Absence | undefined): Action[] {
  if (absence === "agent-refused" || neededData(view, node).length > 0) return [];
  return node.Spec.Role === "manager"
    ? [action("Demote machine…", `#/node/${node.ID}/demote`)]
    : [action("Remove machine…", `#/node/${node.ID}/remove`)];
}

/**
 * Tells a node that is silent because of its engine from a node whose agent has stopped. An agent
 * says what has happened to its engine before it ends its session.
 */
function engineProblem(node: Node): Problem | undefined {
  const Kind = ENGINE_GONE.find((kind) => node.Description?.Faults?.[kind] !== undefined);
  if (Kind === undefined) return undefined;
  return {
    Kind,
    Severity: node.Status.State === "down" ? "error" : "warning",
    Title: TITLES[Kind],
    Subject: nodeName(node),
    Sentence: `by its agent's last report, ${FAULT_KINDS[Kind].sentence}`,
    Plain: FAULT_KINDS[Kind].sentence,
    ...(Kind === "engine-stopped" && {
      Next: { Aim: `To start it, type on ${nodeName(node)}`, Command: "systemctl start docker" },
    }),
    WayOut: FAULT_KINDS[Kind].wayOut,
    Page: `#/node/${node.ID}`,
  };
}

/** A node gives only kinds and reasons, so it cannot put a command of its own into a way out. */
export function* faultsOf(node: Node): Iterable<Problem> {
  const reasons = node.Description?.Faults;
  if (!reasons) return;
  for (
    const [Kind, { sentence, wayOut, isError, title }] of Object.entries<FaultRule>(FAULT_KINDS)
  ) {
    const reason = reasons[Kind];
    if (reason === undefined) continue;
    yield {
      Kind,
      Severity: isError ? "error" : "warning",
      Title: title ?? "A machine reports a failure",
      Subject: nodeName(node),
      Sentence: sentence + causeSuffix(reason),
      WayOut: wayOut,
      Page: `#/node/${node.ID}`,
    };
  }
}

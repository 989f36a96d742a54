import { compareText } from "@/src/base/compare_text.ts";
import { absentNodes, nodesOf } from "@/src/core/problems/absent_nodes.ts";
import { timeMs } from "@/src/model/meta.ts";
import { type Check, fine, type Problem } from "@/src/model/problem.ts";
import { takesTraffic } from "@/src/model/tasks/task_restarts.ts";
import type { View } from "@/src/model/view.ts";
import type { Floating, ListedFloating, ListedNode } from "../model/floating.ts";
import type { Service } from "@/src/model/services/service.ts";
import { followedBy } from "../model/followed.ts";
import { heldAddresses, holdersOf, liveMembers } from "../model/held.ts";
import { isWebPort, plainPorts, preferredService } from "../model/preferred.ts";
import { withCause } from "@/src/base/errors.ts";

/** For this long after a change, no holder or two are part of a move. */
const MOVE_MS = 10_000;
const MAX_NAMED = 3;

const names = (nodes: readonly ListedNode[]) => nodes.map(({ Name }) => Name).join(", ");

/** Whether the service has run for a while, but only on other nodes. */
function runsElsewhere(view: View, { ID }: Service, holderId: string, nowMs: number): boolean {
  const running = [...view.tasksOfService(ID)].filter(({ Status, DesiredState }) =>
    takesTraffic(Status) && DesiredState === "running"
  );
  return !running.some(({ NodeID }) => NodeID === holderId) &&
    running.some(({ UpdatedAt }) => nowMs - timeMs(UpdatedAt) >= MOVE_MS);
}

/** The names of the followed services that do not answer at the holder. */
function missedBy(view: View, address: string, holderId: string, nowMs: number): string[] {
  return followedBy(view, address, view.get("node", holderId))
    .filter((service) => runsElsewhere(view, service, holderId, nowMs))
    .map(({ ID, Spec }) => Spec.Name ?? ID).sort();
}

/** The name of a plain proxy whose node holds none of the floating addresses. */
function hiddenProxy(view: View, nowMs: number): string | undefined {
  const proxy = preferredService(view);
  if (!proxy || !plainPorts(proxy).some(isWebPort)) return undefined;
  const holders = heldAddresses(view).flatMap(({ Holders }) => Holders);
  const isHidden = holders.every(({ ID }) => runsElsewhere(view, proxy, ID, nowMs));
  return isHidden ? proxy.Spec.Name : undefined;
}

function* troubles(view: View, floating: Floating, nowMs: number): Iterable<Problem> {
  const { ID } = floating;
  const live = liveMembers(view, floating);
  const { Holders, Standby } = holdersOf(view, floating);
  const problem = (
    Kind: string,
    Severity: Problem["Severity"],
    Sentence: string,
    WayOut: string,
  ): Problem => ({
    Kind,
    Severity,
    Title: "A floating address needs attention",
    Subject: `address ${ID}`,
    Sentence,
    WayOut,
  });
  const limit = `fleet floating add --node NODE --node NODE ${ID}`;
  const severity = nowMs - timeMs(floating.UpdatedAt) < MOVE_MS ? "notice" : "error";
  const stranger = live.find(({ Stranger }) => Stranger)?.Stranger;
  if (stranger) {
    yield problem(
      "floating-taken",
      "error",
      `the device ${stranger} answers for it, and is not a node`,
      "give that device another address, and keep this one out of the router's DHCP range",
    );
  } else if (Holders.length > 1) {
    yield problem(
      "floating-split",
      severity,
      `${names(Holders)} all hold it, because they do not hear each other's ARP packets`,
      `in a cloud, use the provider's floating address; otherwise name nodes of one LAN: ${limit}`,
    );
  } else if (Holders.length === 0) {
    yield {
      ...problem(
        "floating-unheld",
        severity,
        `no node that the managers reach holds it${absentNodes(view, floating.Members)}`,
        `start a node on its LAN, or give it up: fleet floating rm ${ID}`,
      ),
      Nodes: nodesOf(view, floating.Members),
    };
  } else if (Standby.length === 0) {
    yield problem(
      "floating-alone",
      "notice",
      `${names(Holders)} holds it, and no other node is ready to take it over`,
      "start, activate or join a second node on its LAN",
    );
  }
  const missed = Holders.length === 1 ? missedBy(view, ID, Holders[0]!.ID, nowMs) : [];
  if (missed.length > 0) {
    yield problem(
      "floating-ports",
      "warning",
      `${names(Holders)} holds it, and runs no task of ${
        missed.slice(0, MAX_NAMED).join(", ")
      }, whose ports answer only where a task runs`,
      "run these services together on a node that can hold it, or add a floating address for each and publish its ports there, as in 192.168.1.251:25:25",
    );
  }
  const proxy = Holders.length === 1 ? hiddenProxy(view, nowMs) : undefined;
  if (proxy) {
    yield problem(
      "floating-visitors",
      "warning",
      `${
        names(Holders)
      } holds it, and does not run ${proxy}, which therefore sees no visitor's address`,
      `move its app there (fleet stack move APP ${
        names(Holders)
      }), or point your router to the node that runs it`,
    );
  }
  const unable = live.filter(({ Problem }) => Problem).map(({ Name, Problem }) =>
    withCause(`${Name} cannot hold it`, Problem)
  );
  if (unable.length > 0) {
    yield problem(
      "floating-unable",
      "warning",
      unable.join("; "),
      `mend that, or name the other nodes: ${limit}`,
    );
  }
}

export function* problems(view: View, nowMs: number): Iterable<Check> {
  for (const floating of view.all("floating")) {
    const found = [...troubles(view, floating, nowMs)];
    yield* found;
    if (found.length > 0) continue;
    const { Holders, Standby } = holdersOf(view, floating);
    yield fine(
      `address ${floating.ID}`,
      `${names(Holders)} holds it, and ${names(Standby)} can take it over`,
    );
  }
}

export function listFloating(view: View, nowMs: number): ListedFloating[] {
  return [...view.all("floating")].sort((a, b) => compareText(a.ID, b.ID)).map((floating) => {
    const { Holders, Standby } = holdersOf(view, floating);
    const worst = [...troubles(view, floating, nowMs)].find(({ Severity }) =>
      Severity !== "notice"
    );
    return {
      Address: floating.ID,
      Holders,
      Standby,
      ...(worst ? { Problem: `${worst.Sentence}; ${worst.WayOut}` } : {}),
    };
  });
}

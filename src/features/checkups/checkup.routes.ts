/** The request of `fleet doctor`: probe now, store the results, and answer with the whole list. */
import { nodeLink, SELF } from "@/src/api/node_answer.ts";
import { readAnswer } from "@/src/api/routes/read.ts";
import { publicRoute, type Route } from "@/src/api/routes/route.ts";
import { listProblems } from "@/src/core/problems/list.ts";
import type { NodeLink } from "@/src/model/calls/call_node.ts";
import { publicProblems } from "@/src/model/public_problems.ts";
import { findAbsences, type Witness } from "./absences.calls.ts";
import { needsWrite, toStore } from "./record.core.ts";
import { withFreshChecks } from "./model/checkup.ts";

export const checkupRoute = (witness: (signal: AbortSignal) => Witness): Route =>
  publicRoute("POST /fleet/checkup", "Probe all nodes now, and list the cluster's problems", {
    project: publicProblems,
    async serve(c, { backend, unaudited }) {
      const { signal } = c.req.raw;
      const { probeCluster, targetsOf } = await import("./probe_cluster.handlers.ts");
      const selfId = backend.localState().nodeId;
      const managers = async () => ({ ...await backend.managersHeard(signal), selfId });
      const before = await managers();
      const { value: { targets, nodes } } = await backend.read(
        (view) => ({ targets: targetsOf(view, before), nodes: [...view.all("node")] }),
        signal,
      );
      // This manager can ask itself even if it has no session with the leader.
      const { clock, ask } = nodeLink(unaudited);
      const link: NodeLink = {
        clock,
        ask: (id, ...rest) => ask(id === selfId ? SELF : id, ...rest),
      };
      const round = await probeCluster(link, targets, { signal, measuresDisks: true });

      const Absent = await findAbsences(nodes, witness(signal));
      const results = { Problems: toStore(round.checks), Absent };
      if ((await backend.read((view) => needsWrite(view, results), signal)).value) {
        // A cluster that cannot write, as with a full disk, needs the answer most.
        await unaudited.call("checkup.store", results, signal).catch(() => {});
      }
      const after = await managers();
      const { value: listed } = await backend.read(
        (view, nowMs) => listProblems(view, nowMs, after),
        signal,
      );
      return readAnswer(c, withFreshChecks(listed, round.withRules), false);
    },
  });

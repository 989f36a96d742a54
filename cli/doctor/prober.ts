/** Lets the command line send a checkup's probes itself, where no manager does. */
import { callMachine } from "@/src/client/call_machine.ts";
import {
  checkClock,
  checkNode,
  type Prober,
} from "@/src/features/checkups/model/check_machines.ts";
import type { Health } from "@/src/model/nodes/node_health.ts";
import type { VerbContext } from "../verb.ts";
import { type Finding, findingOf } from "./findings.ts";

/** @param directId the id that stands for the connected node, which is asked without the leader */
export const proberOf = ({ client, env }: VerbContext, directId: string | undefined): Prober => ({
  ask: (nodeId, call, args) =>
    callMachine(client, nodeId === directId ? undefined : nodeId, call, args),
  now: () => env.now(),
  measuresDisks: true,
});

/** Checks the connected node alone. This needs neither a leader nor a cluster. */
export async function checkOwnNode(
  context: VerbContext,
  name: string,
): Promise<{ findings: Finding[]; health: Health | undefined }> {
  const id = "self";
  const { checks, report } = await checkNode(proberOf(context, id), { id, name });
  const clock = report ? [checkClock(name, report.aheadMs, "this machine's")] : [];
  return { findings: [...checks, ...clock].map(findingOf), health: report?.health };
}

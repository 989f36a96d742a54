import { daysLeft } from "../pki/renewal_schedule.ts";
import { metaOf, timeMs } from "../../model/meta.ts";
import type { Node } from "../../model/nodes/node.ts";
import type { ManagerState } from "../../model/cluster/manager_state.ts";
import { withoutEmpty } from "./task_spec.ts";

/**
 * A node as Docker's API shows it. For a manager, the result includes its raft status. The
 * certificate's expiry and a stopped engine are fleet extensions.
 */
export function nodeJson(
  node: Node,
  managers: ManagerState,
  nowMs: number,
): Record<string, unknown> {
  // If the status has no message, show why the node cannot have overlay networks.
  const message = node.Status.Message || node.Description?.Overlay?.Problem;
  const member = managers.managers.find(({ nodeId }) => nodeId === node.ID);
  const isEngineStopped = node.Description?.Faults?.["engine-stopped"] !== undefined;
  return {
    ...metaOf(node),
    Spec: {
      ...(node.Spec.Name ? { Name: node.Spec.Name } : {}),
      Labels: node.Spec.Labels ?? {},
      Role: node.Spec.Role ?? "worker",
      Availability: node.Spec.Availability ?? "active",
    },
    Description: {
      Hostname: node.Description?.Hostname ?? "",
      Platform: node.Description?.Platform ?? {},
      Resources: node.Description?.Resources ?? {},
      Engine: withoutEmpty(node.Description?.Engine ?? {}),
      TLSInfo: node.Description?.TLSInfo ?? {},
    },
    Status: {
      State: node.Status.State,
      ...(message ? { Message: message } : {}),
      Addr: node.Status.Addr ?? "",
    },
    ...(member
      ? {
        ManagerStatus: {
          ...(managers.leaderId === node.ID ? { Leader: true } : {}),
          Reachability: member.reachable ? "reachable" : "unreachable",
          Addr: member.addr,
        },
      }
      : {}),
    ...(isEngineStopped ? { EngineStopped: true } : {}),
    ...(node.ReportedHostname ? { ReportedHostname: node.ReportedHostname } : {}),
    ...(node.CertificateExpiry === undefined ? {} : {
      CertificateExpiry: node.CertificateExpiry,
      CertificateDaysLeft: daysLeft(timeMs(node.CertificateExpiry), nowMs),
    }),
  };
}

import { withCause } from "@/src/base/errors.ts";
import { callMachine } from "@/src/client/call_machine.ts";
import type { ApiClient } from "@/src/client/client.ts";
import { MACHINE_CALLS } from "@/src/model/calls/kernel_calls.ts";
import type { Health } from "@/src/model/nodes/node_health.ts";
import { type Finding, ok, trouble, warning } from "./findings.ts";

/** Checks from a worker's side that it reaches the managers at `addresses`, and has a session. */
export async function managerContact(
  client: ApiClient,
  name: string,
  addresses: readonly string[],
  health: Health | undefined,
): Promise<Finding> {
  const failureAt = async (address: string) => {
    const reached = await callMachine(client, undefined, MACHINE_CALLS.reach, { address });
    return reached.ok ? [] : [`${address} (${reached.why})`];
  };
  let failures: string[];
  try {
    failures = (await Promise.all(addresses.map(failureAt))).flat();
  } catch (error) {
    const text = withCause("its managers are not checked", error);
    return warning(name, text, "run fleet doctor again, as an administrator");
  }
  const fix = "start the manager (systemctl start fleet), and allow TCP to it; " +
    `if it has moved, run fleet address --manager NEW-ADDRESS on ${name}`;
  const nat = health?.Tunnel ? "" : "; if it is behind NAT, run fleet network wireguard on";
  if (failures.length === addresses.length) {
    return trouble(name, `it reaches no manager (${failures.join("; ") || "none is known"})`, fix);
  }
  if (health?.SessionProblem) {
    const text = withCause("it has no session with the managers", health.SessionProblem);
    return trouble(
      name,
      text,
      health.SessionSuspect === "clock"
        ? `timedatectl set-ntp true on ${name} and on the managers; if their clocks are right, run fleet doctor on a manager`
        : "run fleet doctor on a manager",
    );
  }
  return failures.length > 0
    ? warning(name, `it does not reach every manager (${failures.join("; ")})`, fix + nat)
    : ok(name, "it reaches every manager");
}

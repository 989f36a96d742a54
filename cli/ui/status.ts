import type { DashboardStatus } from "@/src/model/cluster/dashboard.ts";
import { addJsonFlag, printJson } from "../json_flag.ts";
import { defineVerb } from "../verb.ts";
import { withCause } from "@/src/base/errors.ts";

export const verb = defineVerb({
  define: (command) => addJsonFlag(command).examples("fleet ui status"),
  async run(context, _args, { format }) {
    const status = await context.client.get<DashboardStatus>("/fleet/ui");
    if (format === "json") return printJson(context, status);
    context.print(statusText(status));
  },
});

export function statusText({ Enabled, Domain, DomainProblem, Managers }: DashboardStatus): string {
  const lines = [
    Enabled
      ? "The dashboard is enabled."
      : "The dashboard is disabled: fleet ui enable turns it on.",
  ];
  if (Domain) lines.push(`  https://${Domain} (the name must point to a manager)`);
  if (DomainProblem) lines.push(withCause("    not ready", DomainProblem));
  for (const { Name, URL, ClosedAt, Fingerprint, Problem, OwnURL } of Managers) {
    const place = URL ?? `closed at its public address ${ClosedAt}; --domain serves it there`;
    if (Enabled && Fingerprint) lines.push(`  ${Name}: ${place}`, `    SHA-256 ${Fingerprint}`);
    else if (Enabled || Problem) lines.push(`  ${Name}: ${Problem ?? "waits for its certificate"}`);
    if (OwnURL) lines.push(`  ${Name} serves ${OwnURL} because of its --ui-addr (FLEET_UI_ADDR)`);
  }
  return lines.join("\n");
}

import { FleetError } from "../../base/errors.ts";
import type { ControlArgs, ControlMethod } from "../../core/control/methods.ts";
import type { PlannedFile } from "../../core/stack/apply_plan.ts";
import { STACK_LABEL } from "../../core/stack/naming.ts";
import type { StackPlan } from "../../core/stack/plan.ts";
import { referencesOf, withIds } from "../../core/stack/references.ts";
import type { ResolvedReferences } from "../../core/stack/references.ts";
import type { ServiceSpec } from "../../model/service_spec.ts";
import type { View } from "../../model/view.ts";
import { checkChange } from "../access/changes.ts";
import type { Person } from "../../model/person.ts";
import { applicantsOf } from "../../core/stack/applicants.ts";
import { missingFlags } from "../../model/host_access.ts";
import { clusterOf } from "../../model/view.ts";
import { ALLOW_DEPLOYERS } from "../access/service_change.ts";

/**
 * Returns one message for each change in a deployment that the person may not make. Checking up
 * front keeps a deployment from stopping halfway. The managers check each change again.
 */
export function refusalsOf(
  view: View,
  person: Person,
  stack: string,
  { plan, files }: { readonly plan: StackPlan; readonly files: readonly PlannedFile[] },
): string[] {
  const found = new Set<string>();
  const check = <M extends ControlMethod>(method: M, args: ControlArgs<M>) => {
    try {
      checkChange(view, person, method, args);
    } catch (error) {
      if (!(error instanceof FleetError)) throw error;
      // The service has changed since the plan. The deployment checks its new version.
      if (error.kind !== "out-of-sequence") found.add(error.message);
    }
  };
  for (const { Name, Labels, Driver, IPAM } of plan.createNetworks) {
    const Config = (IPAM?.Config ?? []).map(({ Subnet = "" }) => ({ Subnet: String(Subnet) }));
    const spec = { Name, Labels, Driver: { Name: Driver ?? "" }, IPAMOptions: { Config } };
    check("network.create", { spec });
  }
  for (const { kind, name, entry, step, current } of files) {
    const labels = { ...entry.labels, [STACK_LABEL]: stack };
    if (step === "create") check(`${kind}.create`, { spec: { Name: name, Labels: labels } });
    else if (step === "labels") {
      const { ID: id, Version } = current!;
      check(`${kind}.update`, { id, version: Version.Index, spec: { Name: name, Labels: labels } });
    } else if (step === "rotate") {
      const { ID: id, Version } = current!;
      check(`${kind}.rotate`, { id, version: Version.Index, data: "", labels, except: [] });
    }
  }
  const ids = idsIn(view, plan.services.map(({ spec }) => spec));
  for (const { current, step, spec: planned } of plan.services) {
    const spec = withIds(planned, ids);
    if (step === "create") check("service.create", { spec });
    else if (step === "update") {
      const { ID: id, Version } = current!;
      check("service.update", { id, version: Version.Index, spec });
    }
  }
  // One command must allow the whole stack, so it also has the policy's missing switches.
  const flags = missingFlags(applicantsOf(plan), clusterOf(view)?.Policy);
  return [...found].map((text) =>
    text.replace(ALLOW_DEPLOYERS, [ALLOW_DEPLOYERS, ...flags].join(" "))
  );
}

/**
 * Looks up the ids of the secrets and configs that the services refer to. The id is "" if the
 * secret or config does not exist.
 */
export function idsIn(view: View, specs: readonly ServiceSpec[]): ResolvedReferences {
  const uses = specs.map(referencesOf);
  const ids = (kind: "secret" | "config") =>
    Object.fromEntries(
      uses.flatMap((use) => use[`${kind}s`]).map((name) => [
        name,
        view.byName(kind, name)?.ID ?? "",
      ]),
    );
  return { networks: {}, secrets: ids("secret"), configs: ids("config") };
}

/** What `up` would ask after a deployment that has nothing left to wait for. */
import type { RouteParts } from "@/src/api/routes/parts.ts";
import type { EntranceFeature } from "@/src/features/domains/model/served.ts";
import type { View } from "@/src/model/view.ts";
import { removalAndCreationVerdict } from "../../operations/core/verdict.ts";
import { servicesOf } from "../../records/core/stack_services.ts";
import type { DeployResult } from "../../request/request.model.ts";

export async function resultOf(
  parts: RouteParts,
  stack: string,
  signal: AbortSignal,
): Promise<DeployResult> {
  const read = (view: View) => {
    const features: readonly EntranceFeature<RouteParts>[] = view.features;
    const verdicts = servicesOf(view, stack).map(({ ID }) => removalAndCreationVerdict(view, ID));
    return {
      proxy: features.find((feature) => feature.checkEntrances)!,
      IsSettled: verdicts.every(({ Result }) => Result === "met"),
    };
  };
  const { value: { proxy, IsSettled } } = await parts.own.read(read, signal);
  return { IsSettled, Entrances: await proxy.checkEntrances!(parts, stack, signal) };
}

import type { Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { getJson, send } from "./api.ts";

/** Changes the newest spec of a service, and returns the API's warnings. */
export async function changeService(
  id: string,
  change: (spec: ServiceSpec) => ServiceSpec,
): Promise<string[]> {
  const { Spec, Version } = await getJson<Service>(`/api/services/${id}`);
  const path = `/api/services/${id}/update?version=${Version.Index}`;
  return (await send<{ Warnings: string[] | null }>("POST", path, change(Spec))).Warnings ?? [];
}

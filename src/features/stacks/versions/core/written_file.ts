/**
 * Gives the API a stack's compose file. That is the stored file of a version, or a file that is
 * written from the running services if fleet has none, as after `docker stack deploy`.
 */
import { networkResource } from "@/src/core/projection/network.ts";
import { serviceSpecJson } from "@/src/core/projection/service.ts";
import { FleetError } from "@/src/base/errors.ts";
import { configText } from "@/src/core/stack/write/config_text.ts";
import { runningFile } from "@/src/core/stack/write/running_file.ts";
import type { ShownNetwork } from "@/src/model/networks/network.ts";
import { hideSecretVariables } from "@/src/model/access/hidden_values.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { servicesOf, stackOf } from "../../records/core/stack_services.ts";
import { dataText } from "../../records/core/data_text.ts";
import type { Version } from "../../records/model/stack.ts";
import { currentVersion, findVersion } from "./history.ts";

/**
 * The file of a version, by default of the newest that ran. A stack that another client has
 * deployed gets a file made from its services.
 * @throws FleetError not-found
 */
export function fileOf(view: View, stack: string, wanted?: number): string {
  if (wanted !== undefined) {
    const File = textOf(view, findVersion(view, stack, wanted).version);
    if (File !== "") return File;
    throw new FleetError(
      "not-found",
      `the file of version ${wanted} could not be read, and was not kept: see fleet stack history --log ${stack} ${wanted}`,
    );
  }
  const current = currentVersion(view, stack);
  return current ? textOf(view, current) : writtenFile(view, stack);
}

function textOf(view: View, { File, FileConfig = "" }: Version): string {
  const config = view.get("config", FileConfig);
  return config ? dataText(config) : File;
}

/**
 * A file made from a stack's services, with the content of `configs`.
 * @throws FleetError not-found
 */
export function writtenFile(view: View, stack: string, configs = [...view.all("config")]): string {
  const services = servicesOf(view, stack).map(({ Spec }) => shownSpec(Spec));
  if (services.length === 0) throw new FleetError("not-found", `nothing found in stack: ${stack}`);
  const networks = [...view.all("network")]
    .map((network) => networkResource(network) as unknown as ShownNetwork);
  const ownConfigs = configs.filter((config) => stackOf(config) === stack).map(({ Spec }) => Spec);
  return configText(runningFile(stack, { services, networks, configs: ownConfigs }));
}

/** Hides secret variables, because deployers can read the file and its next deployment keeps it. */
function shownSpec(stored: ServiceSpec): ServiceSpec {
  const TaskTemplate = hideSecretVariables(stored.TaskTemplate ?? {});
  return serviceSpecJson({ ...stored, TaskTemplate }) as ServiceSpec;
}

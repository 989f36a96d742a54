/**
 * Imports a stack from a Docker Swarm, which only creates objects. The request has Swarm's own
 * specs, because a compose file cannot express all of them.
 */
import { specOf } from "@/src/model/networks/create_request.ts";
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { withPlainData } from "@/src/api/routes/services/file_objects.ts";
import { withAuth } from "@/src/model/images/pull_auth.ts";
import { checkNoneHidden } from "@/src/model/access/restored_values.ts";
import { FleetError } from "@/src/base/errors.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { ConfigSpec } from "@/src/model/files/config.ts";
import type { SecretSpec } from "@/src/model/files/secret.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { servicesOf } from "../../records/core/stack_services.ts";
import { currentVersion } from "../../versions/core/history.ts";
import { bounded, bytesOf } from "../../versions/core/keep_version.ts";
import { checkGateOpen } from "@/src/model/upgrade/gate.ts";
import type { Write } from "../../writes/write.model.ts";
import { joinRefusals } from "../../writes/core/joined_refusals.ts";
import { commit } from "./commit.ts";
import { checkSize, rehearse } from "../../writes/core/rehearsal.ts";
import { writtenFile } from "../../versions/core/written_file.ts";
import { readAs } from "../../request/read_as.handlers.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import type { View } from "@/src/model/view.ts";

/**
 * The stored compose file has the data of its configs inline up to this size. A larger file
 * declares them as external, so that it fits in one entry of the Raft log.
 */
const MAX_INLINE_BYTES = 256 * 1024;

interface Imported {
  readonly Networks: readonly Parameters<typeof specOf>[0][];
  readonly Secrets: readonly SecretSpec[];
  readonly Configs: readonly ConfigSpec[];
  readonly Services: readonly ServiceSpec[];
  readonly DryRun?: boolean;
}

/**
 * Creates the objects, and stores a file made from all the stack's services as its next version.
 * @returns the version's number, or 0 for a dry run
 * @throws FleetError before any change
 */
export async function importStack(
  parts: RouteParts,
  name: string,
  imported: Imported,
  signal: AbortSignal,
): Promise<number> {
  const { Services } = imported;
  if (Services.length === 0 || Services.some(({ Labels }) => Labels?.[STACK_LABEL] !== name)) {
    throw new FleetError("invalid", `give services, each with the label ${STACK_LABEL}=${name}`);
  }
  checkSize(name, Services.length, parts.person);
  // The API shows a placeholder for secret variables, which must not become a service's password.
  for (const spec of Services) checkNoneHidden(spec);
  const writes = creations(imported);
  const args = await readAs(parts, (view) => rehearseImport(view, parts, name, writes), signal);
  if (imported.DryRun) return 0;
  const { number } = await commit(parts.own, args, signal);
  return number;
}

/**
 * The writes that create the objects. As in Docker's own routes, the base64 of secrets and configs
 * is checked. Services lose the registry logins that their specs may have.
 */
function creations({ Networks, Secrets, Configs, Services }: Imported): Write[] {
  const create = (kind: string, spec: object): Write =>
    ({ method: `${kind}.create`, args: { spec } }) as Write;
  return [
    ...Networks.map((network) => create("network", specOf(network))),
    ...Secrets.map((secret) => create("secret", withPlainData(secret))),
    ...Configs.map((config) => create("config", withPlainData(config))),
    ...Services.map((service) => create("service", withAuth(service, undefined))),
  ];
}

/** Tries the writes in a transaction that is thrown away, and returns the call for the leader. */
function rehearseImport(
  view: View,
  { person, actor }: RouteParts,
  name: string,
  wanted: readonly Write[],
): ControlArgs<"stack.deploy"> {
  checkGateOpen(view);
  const { after, writes, forbidden, impossible, warnings } = rehearse(view, wanted, {
    person,
    nowMs: Date.now(),
  });
  const refusals = [...forbidden, ...impossible];
  if (refusals.length > 0) throw joinRefusals(refusals);
  // `writtenFile` makes a compose file from the services. With `[]`, it inlines no config's data.
  const withConfigs = writtenFile(after, name);
  const File = bytesOf(withConfigs) > MAX_INLINE_BYTES ? writtenFile(after, name, []) : withConfigs;
  return {
    name,
    author: actor,
    writes,
    basedOn: currentVersion(view, name)?.Number ?? 0,
    version: bounded({ File, Warnings: warnings, Output: "" }),
    services: servicesOf(after, name).map(({ ID, Spec: { Name = "" } }) => (
      { Name, Changed: !view.get("service", ID) }
    )),
  };
}

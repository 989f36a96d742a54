/** A manager before 0.5.0 knows no operations, so the command updates its services one by one. */
import { FleetError } from "../../src/base/errors.ts";
import type { ApiService } from "../../src/client/api_types.ts";
import type {
  NewOperation,
  OperationRequest,
  Target,
} from "../../src/features/stacks/model/operation.ts";
import { updateFor } from "../../src/features/stacks/model/operation_spec.ts";
import { DEFAULT_STOP_GRACE_NS } from "../../src/model/defaults.ts";
import { dependencyGroups } from "../../src/model/dependencies.ts";
import { isStopped } from "../../src/model/stopped.ts";
import { hasEnded, listContainers } from "../compose/containers.ts";
import { InterruptedError } from "../exit_codes.ts";
import { putService } from "../service/shared.ts";
import { waitForService } from "../service/wait.ts";
import type { VerbContext } from "../verb.ts";
import { ignoreMissing } from "../../src/client/client.ts";

const tooOld = (what: string): FleetError =>
  new FleetError(
    "unavailable",
    `the manager's version of fleet cannot ${what}: run fleet upgrade --all`,
  );

export async function operateByUpdates(
  context: VerbContext,
  request: OperationRequest,
  show: (record: NewOperation) => void,
  detach = false,
): Promise<NewOperation> {
  const { Kind, GraceSeconds = 0, AsCompose } = request;
  if (Kind === "wait") throw tooOld("tell");
  const all = await context.client.get<ApiService[]>("/services");
  const groups = dependencyGroups(
    request.Services.flatMap(({ ID }) => all.filter((one) => one.ID === ID)),
  );
  const stop = Kind === "stop";
  const services = (stop ? groups.reverse() : groups).flat().map((service) => ({
    key: service.ID,
    service,
  }));
  const containers = await listContainers(context.client, { name: "", services });
  const plan = services.map(({ key, service, service: { Spec } }) => {
    const graceNs = Spec.TaskTemplate?.ContainerSpec?.StopGracePeriod ?? DEFAULT_STOP_GRACE_NS;
    if (GraceSeconds * 1e9 > graceNs) {
      throw tooOld(`give ${Spec.Name} more than its stop_grace_period`);
    }
    if (stop && Spec.Mode?.Global) throw tooOld(`stop the global service ${Spec.Name}`);
    const isOver = hasEnded({ key, service }, containers);
    const Changed = stop
      ? !isStopped(Spec) && !(AsCompose && isOver)
      : Kind === "restart" || isStopped(Spec) || isOver && !!Spec.Mode?.Replicated;
    const asked = request.Services.find(({ ID }) => ID === key)!;
    const target: Target = { ...asked, Name: Spec.Name!, Needs: [], State: "done", Changed };
    return { service, target, update: Changed && updateFor(request, target, Spec) };
  });
  const record = { Kind, Actor: "", Via: "", Result: "done", Warnings: [], Services: [] } as const;
  // Services that start may need each other.
  for (const turn of Kind === "start" ? [plan] : plan.map((one) => [one])) {
    for (const { service, update } of turn) {
      if (update) {
        await putService(context, service, update.spec, { query: { order: update.order } });
      }
    }
    for (const { target } of turn) {
      const isLeft = !detach && target.Changed &&
        !await waitForService(context, target.ID, { quiet: true, stop });
      if (isLeft) throw new InterruptedError();
      show({ ...record, Services: [target] });
    }
  }
  return record;
}

/** Its `down` would stop an app and its database at the same time. @throws FleetError forbidden */
export async function stopBeforeDown(
  context: VerbContext,
  path: string,
  services: readonly ApiService[],
  how: Pick<OperationRequest, "GraceSeconds">,
): Promise<void> {
  // A maintainer may stop services, but not remove them. The right is checked before the content.
  await context.client.post(path, { body: { Services: [""] } }).catch(ignoreMissing);
  const Services = services.filter(({ Spec }) => Spec.Mode?.Replicated);
  await operateByUpdates(context, { ...how, Kind: "stop", Services }, () => {});
}

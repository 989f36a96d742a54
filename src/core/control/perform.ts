import type { Asker, ControlContext } from "./context.ts";
import { startContainer, stopContainer } from "./container_places.ts";
import { updateCluster } from "./cluster.ts";
import { createFileObject, removeFileObject, updateFileObject } from "./file_objects.ts";
import { rotateFileObject } from "./file_versions.ts";
import { cancelJob } from "./jobs.ts";
import type { ControlArgs, ControlMethod, ControlResult, KernelMethods } from "./methods.ts";
import { createNetwork, rotateNetworkKeysNow } from "./networks.ts";
import { removeNetwork } from "./network_removal.ts";
import { attachContainer, detachContainer } from "./network_attachments.ts";
import { removeNode, updateNode } from "./nodes.ts";
import { updatePolicy } from "./policy.ts";
import { requestRebalance } from "./rebalance.ts";
import { createService, removeService, updateService } from "./services.ts";
import { openTerminal } from "./terminals.ts";
import { createToken, revokeToken } from "./tokens.ts";
import { controlFeatures, type Handlers } from "./feature.ts";
import type { View } from "../../model/view.ts";
import { disableTunnel, enableTunnel } from "./tunnel.ts";
import { renumberNetwork } from "./renumber.ts";

const HANDLERS: Handlers<keyof KernelMethods> = {
  "service.create": createService,
  "service.update": updateService,
  "service.remove": removeService,
  "node.update": updateNode,
  "node.remove": removeNode,
  "cluster.update": updateCluster,
  "secret.create": (context, args) => createFileObject(context, "secret", args.spec),
  "secret.update": (context, args) => updateFileObject(context, "secret", args),
  "secret.remove": (context, args) => removeFileObject(context, "secret", args.id),
  "secret.rotate": (context, args) => rotateFileObject(context, "secret", args),
  "config.rotate": (context, args) => rotateFileObject(context, "config", args),
  "config.create": (context, args) => createFileObject(context, "config", args.spec),
  "config.update": (context, args) => updateFileObject(context, "config", args),
  "config.remove": (context, args) => removeFileObject(context, "config", args.id),
  "token.create": createToken,
  "token.revoke": revokeToken,
  "cluster.wireguard-on": enableTunnel,
  "cluster.wireguard-off": disableTunnel,
  "policy.update": updatePolicy,
  "rebalance.start": requestRebalance,
  "job.cancel": cancelJob,
  "terminal.open": openTerminal,
  "access.refuse": () => null,
  "network.create": createNetwork,
  "network.rotate-keys": rotateNetworkKeysNow,
  "network.renumber": renumberNetwork,
  "network.remove": removeNetwork,
  "network.attach": attachContainer,
  "network.detach": detachContainer,
  "network.container-stopped": stopContainer,
  "network.container-started": startContainer,
};

function handlersWith(view: View, name: string): Partial<Handlers> | undefined {
  return [HANDLERS, ...controlFeatures(view).map(({ methods = {} }) => methods)]
    .find((handlers) => Object.hasOwn(handlers, name));
}

export function isControlMethod(view: View, name: string): name is ControlMethod {
  return handlersWith(view, name) !== undefined;
}

/**
 * Performs one control method on the context's transaction.
 * @throws FleetError as the method does
 */
export function perform<M extends ControlMethod>(
  context: ControlContext,
  method: M,
  args: ControlArgs<M>,
  asker?: Asker,
): ControlResult<M> {
  return (handlersWith(context.tx, method) as Handlers)[method](context, args, asker);
}

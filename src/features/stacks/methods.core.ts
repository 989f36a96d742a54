/** The control methods of stacks: the changes that the leader makes, each in one transaction. */
import { type DataOnNode, giveUpData, type Handlers } from "@/src/core/control/feature.ts";
import { timeText } from "@/src/model/meta.ts";
import type { Deployment } from "./records/model/stack.ts";
import { noteOneOffVolumes } from "./records/core/data_list.ts";
import { handBack, type HandedBack } from "./takeover/core/handed_back.ts";
import {
  claim,
  LEASE_MS,
  type OneOffService,
  type Step,
  takeStep,
} from "./one_offs/life_cycle.core.ts";
import type { Service } from "@/src/model/services/service.ts";
import { safeUpdatesOf } from "./plan/core/safe_updates.ts";
import type { DeployCall, DeploymentOrder } from "./plan/deploy_arguments.model.ts";
import { beginOperation } from "./operations/core/records.ts";
import type { NewOperation, Operation } from "./operations/operation.model.ts";
import { applyWrites, type WritesCall } from "./deploy/core/apply_writes.ts";
import { keepVolumes, type KeepVolumesCall } from "./data/core/keep_volumes.ts";
import { storeDeployment } from "./deploy/core/store_deployment.ts";
import { type RemovalCall, storeRemoval } from "./deploy/core/store_removal.ts";
import {
  recordStandbyNode,
  type StandbyCall,
  storeStandby,
  switchStandby,
} from "./standby/core/standby_records.ts";
import type { StandbyNode } from "@/src/model/stacks/standby.ts";
import { find } from "@/src/core/control/lookup.ts";
import { adoptContainers } from "./networks/core/adopt_containers.ts";
import { shareNetwork, type ShareRequest } from "./networks/core/share.ts";
import type { FoundNetwork, ShareAnswer } from "./networks/local_network.model.ts";

interface Methods {
  /** Makes the writes, stores the version and starts its deployment: all of that, or nothing. */
  "stack.deploy": {
    args: DeployCall;
    result: { number: number; deployment: Deployment };
  };
  /** Begins a safe update: it first saves the stack's data in a checkpoint, and then deploys. */
  "stack.deploy-safely": { args: DeploymentOrder; result: { id: string } };
  /** Makes some writes separately, if a deployment is too large for one entry of the Raft log. */
  "stack.write": { args: WritesCall; result: null };
  /**
   * Makes the writes for the one-off container `service`. Its client gets a lease, which it must
   * keep renewing. `givenUp` is lost data that the person has agreed to start without.
   */
  "stack.run": {
    args: WritesCall & {
      service: string;
      oneOff: Omit<NonNullable<Service["OneOff"]>, "Until">;
      givenUp: readonly DataOnNode[];
    };
    result: { id: string };
  };
  /** Lets the client that has created a one-off container attach to it, once. */
  "stack.attach": { args: { name: string; id: string; client: string }; result: OneOffService };
  /** Renews or ends the lease of a one-off container's client, or starts or removes it. */
  "stack.one-off": { args: { id: string; step: Step }; result: null };
  /** Restarts a service on the anonymous volumes of its container, which its spec then names. */
  "stack.keep-volumes": { args: KeepVolumesCall; result: boolean };
  /** Begins an ordered stop, start or restart of services. */
  "stack.operate": { args: NewOperation; result: Operation };
  /** Removes services, and their networks once the tasks have stopped. */
  "stack.down": { args: RemovalCall; result: { deployment: Deployment } };
  /** Records where the folders of a stack are after it was handed back to Docker Compose. */
  "stack.eject": { args: HandedBack; result: null };
  /** Turns on or off the standby, which keeps the stack ready on another node. */
  "stack.standby": { args: StandbyCall; result: null };
  /** Records the node that the leader has chosen for a standby, and the images that it has. */
  "stack.standby-node": { args: { name: string; node?: StandbyNode }; result: null };
  /** Replaces the local networks of a name by one network of the cluster. */
  "network.share": { args: ShareRequest; result: ShareAnswer };
  /** Gives tasks to the containers that have joined such a local network since then. */
  "network.adopt": { args: { id: string; local: FoundNetwork }; result: null };
}

declare module "@/src/core/control/methods.ts" {
  interface ControlMethods extends Methods {}
}

export const methods: Handlers<keyof Methods> = {
  "stack.deploy": storeDeployment,
  "stack.deploy-safely": (context, args) => safeUpdatesOf(context.tx)!.begin(context, args),
  "stack.write": applyWrites,
  "stack.keep-volumes": keepVolumes,
  "stack.run"(context, args, asker) {
    const { tx } = context;
    applyWrites(context, args, asker);
    giveUpData(context, args.givenUp, asker);
    const service = tx.byName("service", args.service)!;
    const OneOff = { ...args.oneOff, Until: timeText(tx.nowMs + LEASE_MS) };
    tx.update("service", { ...service, OneOff });
    noteOneOffVolumes(tx, args.name, service.Spec);
    return { id: service.ID };
  },
  "stack.attach": ({ tx }, { name, id, client }) => claim(tx, name, id, client),
  "stack.one-off"({ tx }, { id, step }) {
    takeStep(tx, id, step);
    return null;
  },
  "stack.operate": (context, operation) => beginOperation(context, context.newId(), operation),
  "stack.down": storeRemoval,
  "stack.eject"({ tx }, folders) {
    handBack(tx, folders);
    storeStandby(tx, folders.name, undefined);
    return null;
  },
  "stack.standby": switchStandby,
  "stack.standby-node": recordStandbyNode,
  "network.share": shareNetwork,
  "network.adopt"(context, { id, local }) {
    adoptContainers(context, find(context.tx, "network", id), local);
    return null;
  },
};

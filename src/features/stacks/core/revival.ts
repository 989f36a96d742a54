/** The two steps of a stack's restore that change its services. Each shares an entry with the job. */
import type { ControlContext } from "../../../core/control/context.ts";
import { perform } from "../../../core/control/perform.ts";
import type { Revival } from "../model/revival.ts";
import { withOneOffs } from "./data_list.ts";

interface StackRestorer {
  /** Removes the services, and keeps the networks. */
  takeDown(context: ControlContext, name: string): void;
  /** Creates the services. Returns the number of the new version, if there is one. */
  revive(
    context: ControlContext,
    name: string,
    author: string,
    revival: Revival,
  ): number | undefined;
}

declare module "../../../core/control/feature.ts" {
  interface ControlFeature {
    readonly stackRestorer?: StackRestorer;
  }
}

export const stackRestorer: StackRestorer = {
  takeDown(context, name) {
    const services = withOneOffs(context.tx, name).map(({ ID }) => ID);
    if (services.length > 0) perform(context, "stack.down", { name, services, networks: [] });
  },
  revive(context, name, author, { specs, version, data }) {
    const writes = specs.map((spec) => ({ method: "service.create", args: { spec } } as const));
    if (!version) return void perform(context, "stack.write", { name, writes });
    const services = specs.map(({ Name = "" }) => ({ Name, Changed: true }));
    return perform(context, "stack.deploy", { name, author, version, services, writes, data })
      .number;
  },
};

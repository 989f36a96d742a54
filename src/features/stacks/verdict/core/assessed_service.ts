/**
 * The facts from which `assess_service.ts` and its rules decide how one service of a deployment is
 * doing.
 */
import type { ServiceState } from "@/src/core/orchestrator/service_state.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";
import type { Deployment } from "../../records/model/stack.ts";
import type { DependsOnEntry } from "../../operations/core/verdict.ts";

export interface Context {
  readonly view: View;
  readonly deployment: Deployment;
  /** The ids of the services whose crash loops will not end. */
  readonly loops: ReadonlySet<string>;
  /** The `depends_on` entries of the deployment's services, by the name that they depend on. */
  readonly needs: ReadonlyMap<string, readonly DependsOnEntry[]>;
  readonly nowMs: number;
}

/** What is known about the service that is being assessed. */
export interface Subject extends Context {
  readonly service: Service;
  /**
   * What its present tasks show. `failure` says why longer waiting would not help, `sickness` why
   * a health check has failed, and `sinceMs` since when all tasks run.
   */
  readonly state: ServiceState;
  /** Whether the deployment has changed the service. */
  readonly isChanged: boolean;
  /** The state of the rollout that the deployment has caused. */
  readonly rollout: NonNullable<Service["UpdateStatus"]>["State"] | undefined;
  /** How other services depend on this one. */
  readonly neededAs: readonly DependsOnEntry[];
}

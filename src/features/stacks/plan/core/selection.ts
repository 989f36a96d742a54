/**
 * Applies the arguments of `fleet up` to the plan of a whole file: it keeps the named services and
 * their dependencies, and scales, restarts, starts or stops them as the flags say.
 */
import {
  type ObservedService,
  type ObservedStack,
  type ServicePlan,
  type StackPlan,
  withSpec,
} from "@/src/core/stack/plan/plan.ts";
import {
  awaitedServices,
  dependenciesOf,
  isOptional,
  OPTIONAL_LABEL,
} from "@/src/model/services/dependencies.ts";
import { hasSchedule } from "@/src/model/services/schedule_labels.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import { isStopped, resumedSpec, withStop } from "@/src/model/services/stopped.ts";
import type { Selection } from "../../request/request.model.ts";
import { unknownService } from "../../request/unknown_service.model.ts";
import { forced } from "@/src/model/services/service.ts";

/**
 * Returns the plan for the selected services. `gone` lists the services that are no longer in the
 * file, so it loses those that are only missing because their profile is not selected.
 * @throws FleetError invalid for a service that the file lacks
 */
export function selected(
  plan: StackPlan,
  observed: ObservedStack,
  stack: string,
  selection: Selection,
): StackPlan {
  const choice = choiceOf(plan, observed, stack, selection);
  const isInactive = ({ Spec }: ObservedService): boolean =>
    selection.Inactive.some((key) => Spec.Name === stackService(stack, key));
  return {
    ...plan,
    gone: plan.gone.filter((service) => !isInactive(service)),
    services: plan.services.filter(({ name }) => choice.wanted.has(name))
      .map((service) => withChoice(service, choice)),
  };
}

/**
 * The arguments of `fleet up` (`selection`) name services by their keys in the file, such as `web`.
 * The other fields have their full names, such as `shop_web`.
 */
interface Choice {
  readonly selection: Selection;
  /** The stack as it is in the cluster now. */
  readonly observed: ObservedStack;
  /** The services that the person has named, or all. */
  readonly named: readonly string[];
  /** The named services and their dependencies. */
  readonly wanted: ReadonlySet<string>;
  /** The numbers of `--scale`. */
  readonly replicas: ReadonlyMap<string, number>;
}

function choiceOf(
  plan: StackPlan,
  observed: ObservedStack,
  stack: string,
  selection: Selection,
): Choice {
  const { Services, Scale = {}, NoDeps } = selection;
  const specs = new Map(plan.services.map(({ name, spec }) => [name, spec]));
  const fullName = (key: string): string => {
    if (specs.has(stackService(stack, key))) return stackService(stack, key);
    const keys = [...specs.keys()].map((name) => name.slice(stack.length + 1));
    throw unknownService(key, keys);
  };
  const named = Services.length > 0 ? Services.map(fullName) : [...specs.keys()];
  const replicas = new Map(Object.entries(Scale).map(([key, count]) => [fullName(key), count]));
  const wanted = new Set(named);
  if (!NoDeps) {
    // The loop also visits the names that it adds.
    for (const name of wanted) {
      for (const dependency of awaitedServices(specs.get(name) ?? {})) wanted.add(dependency.name);
    }
  }
  return { selection, observed, named, wanted, replicas };
}

/**
 * Applies the flags to the planned spec, and also to `asItRuns`. That is the same spec with the
 * running image, which is deployed if the registry does not answer.
 */
function withChoice(service: ServicePlan, choice: Choice): ServicePlan {
  const changed = withSpec(service, chosenSpec(service, service.spec, choice), choice.observed);
  if (!service.asItRuns) return changed;
  return { ...changed, asItRuns: chosenSpec(service, service.asItRuns, choice) };
}

/** Stopped services start, unless the command only creates services. */
function chosenSpec(service: ServicePlan, spec: ServiceSpec, choice: Choice): ServiceSpec {
  const { Start, NoDeps } = choice.selection;
  const canRest = spec.Mode?.Replicated || hasSchedule(spec);
  const isCreatedStopped = Start === false && !service.current && canRest;
  if (isCreatedStopped) return withStop(forcedAndScaled(service, spec, choice));
  // `resumedSpec` gives a stopped service its replicas back, and is undefined for any other.
  const started = Start === false ? spec : resumedSpec(spec) ?? spec;
  const scaled = forcedAndScaled(service, started, choice);
  const runs = (name: string): boolean =>
    choice.observed.services.some(({ Spec }) => Spec.Name === name && !isStopped(Spec));
  // With `--no-deps`, a service that starts now must not wait for dependencies that stay down.
  const startsAlone = NoDeps && Start !== false && !runs(service.name);
  if (!startsAlone) return scaled;
  return withOptional(scaled, (name) => !choice.wanted.has(name) && !runs(name));
}

/**
 * Applies `--scale`, and the flags that replace the containers of an unchanged service (`forced`).
 * `ForceRecreate` is for the named services, and `RecreateDeps` for their dependencies.
 */
function forcedAndScaled(service: ServicePlan, spec: ServiceSpec, choice: Choice): ServiceSpec {
  const { ForceRecreate, RecreateDeps } = choice.selection;
  const isForced = choice.named.includes(service.name) ? ForceRecreate : RecreateDeps;
  const result = service.current && isForced ? forced(spec) : spec;
  const Replicas = choice.replicas.get(service.name);
  return Replicas === undefined ? result : { ...result, Mode: { Replicated: { Replicas } } };
}

/**
 * Marks the dependencies that `--no-deps` leaves out as optional, so that the service starts
 * without them. Its next deployment requires them again.
 */
function withOptional(spec: ServiceSpec, isLeftOut: (name: string) => boolean): ServiceSpec {
  const names = dependenciesOf(spec).map(({ name }) => name);
  if (!names.some(isLeftOut)) return spec;
  const optional = names.filter((name) => isLeftOut(name) || isOptional(spec, name));
  return { ...spec, Labels: { ...spec.Labels, [OPTIONAL_LABEL]: optional.join(",") } };
}

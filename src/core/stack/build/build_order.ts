/**
 * Orders the image builds of a stack. A service that another build names as `service:NAME` in its
 * `additional_contexts` is a "context", and is built first.
 */
import { filterValues } from "../../../base/records.ts";
import type { Fail } from "../check/check_networks.ts";
import type { ServiceEntry, StackFile } from "../stack_file.ts";

type Services = Readonly<Record<string, ServiceEntry>>;

/** The service that a value of `additional_contexts` names. */
export const contextService = (text: string): string | undefined =>
  /^service:(.*)$/s.exec(text)?.[1];

const contextsOf = (entry: ServiceEntry | undefined): string[] =>
  Object.values(entry?.build?.additional_contexts ?? {})
    .flatMap((text) => contextService(text) ?? []);

/** The services `keys`, and those whose images their builds name as contexts. */
export function withContexts(services: Services, keys: Iterable<string>): Set<string> {
  const needed = new Set(keys);
  for (const key of needed) for (const other of contextsOf(services[key])) needed.add(other);
  return needed;
}

/**
 * The services that are not active, because of their profiles, but whose images an active service
 * needs as a context. Returns them as the field `bases` of a file, or `{}` if there are none.
 */
export function basesOf(declared: Services, active: Services): Pick<StackFile, "bases"> {
  const needed = withContexts(declared, Object.keys(active));
  const bases = filterValues(declared, (_, key) => needed.has(key) && !Object.hasOwn(active, key));
  return Object.keys(bases).length > 0 ? { bases } : {};
}

/** Refuses a context that names no service, and a build that needs its own image. */
export function checkContexts({ services, bases }: StackFile, fail: Fail): void {
  const declared = { ...bases, ...services };
  for (const [key, entry] of Object.entries(declared)) {
    const path = ["services", key, "build", "additional_contexts"];
    const unknown = contextsOf(entry).find((other) => !Object.hasOwn(declared, other));
    if (unknown !== undefined) fail(path, `there is no service "${unknown}"`);
    if (withContexts(declared, contextsOf(entry)).has(key)) {
      fail(path, `the image of ${key} cannot be built from itself`);
    }
  }
}

/**
 * The keys of the services in the order of their builds. Each service comes after its contexts.
 * Where possible, it also comes after its `depends_on`, whose images its `FROM` may name.
 */
export function buildOrder(services: Services): string[] {
  const waiting = new Set(Object.keys(services));
  const order: string[] = [];
  while (waiting.size > 0) {
    const next = nextToBuild(services, waiting);
    waiting.delete(next);
    order.push(next);
  }
  return order;
}

function nextToBuild(services: Services, waiting: ReadonlySet<string>): string {
  const areBuilt = (keys: readonly string[]) => !keys.some((key) => waiting.has(key));
  const buildable = [...waiting].filter((key) => areBuilt(contextsOf(services[key])));
  const best = buildable.find((key) => areBuilt(Object.keys(services[key]!.depends_on ?? {})));
  if (best !== undefined) return best;
  // Each buildable service has a `depends_on` that is not built yet, for example because a context
  // depends on a service that is built from it. The context must still come first.
  const isContext = (key: string) =>
    [...waiting].some((other) => contextsOf(services[other]).includes(key));
  return buildable.find(isContext) ?? [...waiting][0]!;
}

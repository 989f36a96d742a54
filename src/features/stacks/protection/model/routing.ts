/**
 * Reads the routing labels of a service. These are the labels by which fleet's proxy, Traefik or
 * Caddy leads visitors to the service, and restricts their access.
 */
import { filterValues } from "@/src/base/records.ts";
import type { Domain } from "@/src/model/domains/domain.ts";
import { domainsIfValid, domainsIn } from "@/src/model/domains/service_domains.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";

type Labels = Readonly<Record<string, string>>;

const ROUTING_LABEL = /^((io\.)?fleet\.domain$|traefik\.|caddy(_\d+)?(\.|$))/i;
/** The labels in which Caddy and Traefik find the names of a site. */
const SITE_LABEL = /^(caddy(_\d+)?|traefik\.(frontend|(http|tcp)\.routers\.[^.]+)\.rule)$/i;

export const routingLabels = (labels: Labels = {}): Labels =>
  filterValues(labels, (_, name) => ROUTING_LABEL.test(name));

export const containerLabels = ({ TaskTemplate }: ServiceSpec): Labels =>
  TaskTemplate?.ContainerSpec?.Labels ?? {};

/** Whether the service or its containers have any routing label. */
export const hasRoutes = (spec: ServiceSpec): boolean =>
  Object.keys({ ...containerLabels(spec), ...spec.Labels }).some((name) =>
    ROUTING_LABEL.test(name)
  );

/** The domains in fleet's own label or in those for Traefik. Invalid labels give none. */
export const domainsOf = (spec: ServiceSpec): readonly Domain[] =>
  domainsIfValid(() => domainsIn(spec, { traefik: true }));

const siteLabels = (spec: ServiceSpec): [label: string, site: string][] =>
  Object.entries({ ...containerLabels(spec), ...spec.Labels })
    .filter(([label]) => SITE_LABEL.test(label));

/** The sites in the labels for a proxy other than fleet's. */
export const sitesOf = (spec: ServiceSpec): string[] => siteLabels(spec).map(([, site]) => site);

/**
 * The keys by which a service finds its guards under a new name of its app. Several services can
 * make up one site of Caddy, so the service's key in its file counts there too.
 */
export function siteKeys(spec: ServiceSpec, stack: string): string[] {
  const key = spec.Name?.slice(stack.length + 1);
  return siteLabels(spec).map(([label, site]) => /^caddy/i.test(label) ? `${key} ${site}` : site);
}

/** A spec with the protection that it would have lost, and one sentence for each kept part. */
export interface Protected {
  readonly spec: ServiceSpec;
  readonly notes: readonly string[];
}

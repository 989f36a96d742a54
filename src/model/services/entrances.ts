import type { Service } from "./service.ts";

/** Whether a domain leads to the service. A redirect needs only the proxy. */
export const hasDomain = ({ Domains = [] }: Service): boolean =>
  Domains.some(({ To }) => To === undefined);

/** Whether visitors reach an app through this service: by a domain, or by a published port. */
export const isEntrance = (service: Service): boolean =>
  hasDomain(service) || (service.Endpoint?.Ports?.length ?? 0) > 0;

import type { ServiceRow } from "@/src/api/ui/rows.ts";

export function ServiceLinks({ services }: { services: readonly ServiceRow[] }) {
  return (
    <span class="chips">
      {services.map((service) => (
        <a class="chip" key={service.id} href={`#/service/${service.id}`}>{service.name}</a>
      ))}
    </span>
  );
}

import type { ApiService } from "@/src/client/api_types.ts";
import { segment } from "@/src/client/query.ts";

export interface LogSource {
  readonly path: string;
  readonly tty: boolean;
  readonly serviceId: string;
}

export const sourceOf = ({ ID, Spec }: ApiService): LogSource => ({
  path: `/services/${segment(ID)}`,
  tty: Spec.TaskTemplate?.ContainerSpec?.TTY ?? false,
  serviceId: ID,
});

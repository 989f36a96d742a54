/** The part of a request that asks for a one-off container. */
import { bool, type Infer, obj, opt, str, uint } from "@/src/model/json.ts";

export const Size = obj({ Rows: uint, Columns: uint });

/** The arguments of `fleet compose run` that the compose file cannot express. */
export const RunRequest = obj({
  /** The service's key in the compose file. */
  Service: str,
  /** The name of the one-off container, without the stack's name before it. */
  Name: str,
  Detach: opt(bool),
  /** Whether the container stays for a day after its end. */
  Keep: opt(bool),
  /** Whether the container starts without waiting for the service's dependencies. */
  NoDeps: opt(bool),
  /** Whether the container publishes the service's ports. */
  Ports: opt(bool),
  /** Whether the container gets the service's network aliases. */
  Aliases: opt(bool),
  /** The size of the client's terminal, if it has one. */
  Size: opt(Size),
});
export type RunRequest = Infer<typeof RunRequest>;

/** What the nodes say now about the addresses of a service. */
import type { StoredFeature } from "@/src/model/objects.ts";
import type { ListedDomain } from "./listed_domain.ts";
import type { ClosedPlace } from "@/src/model/ports/public_ports.ts";

export interface Sighting {
  /** `pending` can pass by itself, and `closed` needs a person. */
  readonly State: "served" | "pending" | "closed" | "unchecked";
  /** Why it is not served, with the way out. Beside `served`, the nodes that do not serve it. */
  readonly Why?: string;
}

/** A port of the program that is not open, although a domain leads to it. */
export interface ShutPort {
  readonly Domain: string;
  readonly Why: string;
  /** Words after the service's name, once the judge says that it fails. Until then, the port may open. */
  readonly Failure?: string;
}

export interface Served {
  readonly Shut?: ShutPort;
  /** The public nodes that keep the service's ports from the internet. */
  readonly Closed?: readonly ClosedPlace[];
  /** The TCP ports of the container that are published one by one. */
  readonly Ports: readonly (Sighting & { readonly Target: number })[];
  readonly Domains: readonly (Sighting & Pick<ListedDomain, "Name" | "Signer"> & {
    /** The nodes that serve it, if some proxy does not. */
    readonly On?: readonly string[];
    /** Set while the proxy or the certificate is on its way. */
    readonly IsNew?: true;
  })[];
}

/** A domain, or a published port at one node. */
export interface Address extends Sighting, Pick<Served["Domains"][number], "On" | "IsNew"> {
  readonly Url: string;
}

/** Where visitors reach a service that has a domain or a published port. */
export interface Entrance extends Pick<Served, "Shut"> {
  /** The service's name. */
  readonly Name: string;
  /** Empty while no task runs. */
  readonly Addresses: readonly Address[];
  /** Sentences on the public nodes that keep its ports from the internet. */
  readonly Notes: readonly string[];
}

/** Lets a deployment's route check the addresses of its stack. `Parts` is what a route can use. */
export interface EntranceFeature<Parts> extends StoredFeature {
  checkEntrances?(parts: Parts, stack: string, signal: AbortSignal): Promise<Entrance[]>;
}

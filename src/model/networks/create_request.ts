/** Docker's request to create a network, and the spec that follows from it. */
import { FleetError } from "../../base/errors.ts";
import { bool, type Infer, labels, list, obj, opt, str } from "../json.ts";
import { IPAMConfig, type NetworkSpec } from "./network.ts";

/** The body of `POST /networks/create`. */
export const CreateRequest = obj({
  Name: opt(str),
  Driver: opt(str),
  Scope: opt(str),
  Internal: opt(bool),
  Attachable: opt(bool),
  Ingress: opt(bool),
  EnableIPv4: opt(bool),
  EnableIPv6: opt(bool),
  ConfigOnly: opt(bool),
  ConfigFrom: opt(obj({ Network: opt(str) })),
  IPAM: opt(obj({
    Driver: opt(str),
    Options: opt(labels),
    Config: opt(list(obj({ ...IPAMConfig.entries, AuxAddress: opt(labels) }))),
  })),
  Options: opt(labels),
  Labels: opt(labels),
});

/** @throws FleetError invalid for options that only engine networks have */
export function specOf(request: Infer<typeof CreateRequest>): NetworkSpec {
  if (request.ConfigOnly || request.ConfigFrom?.Network) {
    throw new FleetError(
      "invalid",
      "configuration-only networks belong to one node: leave --scope swarm and --driver overlay out",
    );
  }
  if (request.EnableIPv4 === false) {
    throw new FleetError("invalid", "IPv4 cannot be disabled in a Swarm scoped network");
  }
  const { Name, Driver, Internal, Attachable, Ingress, EnableIPv6, IPAM, Options, Labels } =
    request;
  const Config = (IPAM?.Config ?? []).map(({ AuxAddress, ...config }) => ({
    ...config,
    ...(AuxAddress ? { AuxiliaryAddresses: AuxAddress } : {}),
  }));
  return {
    ...(Name === undefined ? {} : { Name }),
    Labels: Labels ?? {},
    Driver: { Name: Driver || "overlay", ...(Options ? { Options } : {}) },
    ...(EnableIPv6 ? { IPv6Enabled: true } : {}),
    ...(Internal ? { Internal: true } : {}),
    ...(Attachable ? { Attachable: true } : {}),
    ...(Ingress ? { Ingress: true } : {}),
    IPAMOptions: {
      Driver: IPAM?.Driver || "default",
      ...(IPAM?.Options ? { Options: IPAM.Options } : {}),
      ...(Config.length > 0 ? { Config } : {}),
    },
    Scope: "swarm",
  };
}

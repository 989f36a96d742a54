/** A task with raw sockets can write any sender into a frame. Only its port shows who it is. */
import { macOf } from "../../../model/network.ts";
import type { DesiredState } from "../desired.ts";
import { macInSubnet, setOf } from "./separation.ts";

/** The veth devices on this node's bridges, as the agent last saw them. */
export interface MeshPorts {
  /** Ports of the mesh's bridge, each with the address that the engine gave its container. */
  readonly known: readonly { readonly device: string; readonly address: string }[];
  /** Ports of other bridges. Answers to a published port's clients can leave by them. */
  readonly elsewhere: readonly string[];
}

const except = (field: string, items: readonly string[]): string =>
  items.length === 0 ? "" : ` ${field} != ${setOf(items)}`;
const quoted = (device: string): string => `"${device}"`;

/**
 * Rules for the bridge family that drop frames with a forged sender on the mesh's network. A port
 * that the agent has not seen yet can use the address of any local task without a known port, so a
 * new task does not wait for these rules.
 */
export function forgedSenders(
  { networks }: DesiredState,
  { known, elsewhere }: MeshPorts,
): string[] {
  const mesh = networks.find(({ ingress }) => ingress);
  if (!mesh) return [];
  const devices = known.map(({ device }) => quoted(device));
  const free = mesh.tasks.filter((task) => !known.some(({ address }) => address === task));
  const port = `iifname "veth*"${except("iifname", elsewhere.map(quoted))}`;
  const bind = (field: string, inMesh: string, valueOf = (address: string) => address) => {
    const claim = `${port} ${field} ${inMesh}`;
    const pairs = known.map(({ device, address }) => `${quoted(device)} . ${valueOf(address)}`);
    return [
      `${claim}${except("iifname", devices)}${except(field, free.map(valueOf))} drop`,
      ...onKnown(`${field} ${inMesh}${except(`iifname . ${field}`, pairs)} drop`),
    ];
  };
  const onKnown = (rule: string) => known.length === 0 ? [] : [`iifname ${setOf(devices)} ${rule}`];
  return [
    // VLAN tags with the id 0 hide a packet from the other rules, and receivers remove them.
    `${port} @ll,96,32 & 0xffff0fff ${setOf(["0x81000000", "0x88a80000"])} drop`,
    // The rules between tasks recognise the network by its MAC addresses.
    ...onKnown(`ether saddr ${macInSubnet(mesh.subnet, "!=")} drop`),
    ...bind("ether saddr", macInSubnet(mesh.subnet), macOf),
    ...bind("ip saddr", mesh.subnet),
    ...bind("arp saddr ip", mesh.subnet),
  ];
}

/** The MAC address of a container's device, as the kernel has it. */
import assert from "node:assert/strict";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";

/** The device with this IP address, in the container of this process. */
interface Device {
  readonly pid: number;
  readonly address: string;
}

function withDevice(host: LabHost, { pid, address }: Device, script: string) {
  const find = `device=$(ip -o address show to ${address} | cut -d' ' -f2)`;
  return host.exec(["nsenter", "-t", String(pid), "-n", "sh", "-ec", `${find}; ${script}`]);
}

/** Returns an empty text if the container has just ended. */
export async function readMac(host: LabHost, device: Device): Promise<string> {
  const { stdout } = await withDevice(host, device, 'ip -br link show "$device"');
  return stdout.split(/\s+/)[2] ?? "";
}

export async function setMac(host: LabHost, device: Device, mac: string): Promise<void> {
  const { code, stderr } = await withDevice(host, device, `ip link set "$device" address ${mac}`);
  assert.equal(code, 0, stderr);
}

/** Puts the agent's data and the engine's volumes on disks that can drop every unflushed write. */
import assert from "node:assert/strict";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { DROP_WRITES } from "../../support/drop_writes.ts";
import { until } from "../../support/until.ts";

const MOUNT = 'mount -o loop "$0.disk" "$0"; chmod 700 "$0"';

export const volumesOf = ({ layout }: LabHost) => `${layout.folder}/docker/volumes`;
const disksOf = (host: LabHost) => [host.layout.dataDir, volumesOf(host)];

/** `$0` is the first of `args`. */
export async function sh(host: LabHost, script: string, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await host.exec(["sh", "-ec", script, ...args]);
  assert.equal(code, 0, stderr);
  return stdout;
}

export async function addDisks(host: LabHost): Promise<void> {
  await host.stop("agent");
  await host.stop("dockerd");
  for (const disk of disksOf(host)) await sh(host, `mkfs.ext4 -q "$0.disk" 2G; ${MOUNT}`, disk);
  await host.startEngine();
  await host.startAgent();
}

export async function cutPower(host: LabHost): Promise<void> {
  host.signal("agent", "SIGSTOP");
  const cut = 'echo lost >"$0/unflushed"; perl -e "$1" "$0" "$(losetup -n -O NAME -j "$0.disk")"';
  for (const disk of disksOf(host)) await sh(host, cut, disk, DROP_WRITES);
  await host.stop("agent", "SIGKILL");
  await host.killEngine();
}

export async function powerOn(host: LabHost): Promise<void> {
  for (const disk of disksOf(host)) {
    await until("the disk is free", async () => (await host.exec(["umount", disk])).code === 0);
    await sh(host, `${MOUNT}; test ! -s "$0/unflushed"`, disk);
  }
  await host.startEngine();
  await host.startAgent();
}

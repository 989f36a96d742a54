/** The agents' data directories are on disks that drop every write that was not flushed. */
import assert from "node:assert/strict";
import type { LabHost } from "../../../src/adapters/lab_hosts/host.ts";
import { DROP_WRITES } from "../../support/drop_writes.ts";
import { until } from "../../support/until.ts";
import { withFleetLab } from "../support/fleet_lab.ts";

const WRITES = 50;
const MOUNT = 'mount -o loop "$0.disk" "$0"; chmod 700 "$0"';

/** `$0` is the host's data directory. */
async function sh(host: LabHost, script: string, ...args: string[]): Promise<void> {
  const { code, stderr } = await host.exec(["sh", "-ec", script, host.layout.dataDir, ...args]);
  assert.equal(code, 0, stderr);
}

async function cutPower(host: LabHost): Promise<void> {
  host.signal("agent", "SIGSTOP");
  const device = '"$(losetup -n -O NAME -j "$0.disk")"';
  await sh(host, `echo lost >"$0/unflushed"; perl -e "$1" "$0" ${device}`, DROP_WRITES);
  await host.stop("agent", "SIGKILL");
}

async function powerOn(host: LabHost): Promise<void> {
  await until(
    "the disk is free",
    async () => (await host.exec(["umount", host.layout.dataDir])).code === 0,
  );
  await sh(host, `${MOUNT}; test ! -s "$0/unflushed"`);
  await host.startAgent();
}

Deno.test("a power cut loses no acknowledged change, and no node's identity", async () => {
  await withFleetLab("power", 2, async (lab) => {
    const onAll = (act: (host: LabHost) => Promise<void>) => Promise.all(lab.lab.hosts.map(act));
    await onAll(async (host) => {
      await host.stop("agent");
      await sh(host, `mkfs.ext4 -q "$0.disk" 256M; ${MOUNT}`);
      await host.startAgent();
    });
    await lab.form();
    const nodes = () => lab.fleet("h1", "node", "ls", "--format", "{{.ID}} {{.Status}}");
    const before = await nodes();
    const names = Array.from({ length: WRITES }, (_, i) => `write-${i}`);
    for (const Name of names) await lab.post("h1", "/configs/create", { Name, Data: btoa(Name) });

    await onAll(cutPower);
    await onAll(powerOn);

    await until("both nodes are back", async () => await nodes() === before);
    const stored = await lab.get<{ Spec: { Data: string } }[]>("h1", "/configs");
    assert.deepEqual(stored.map(({ Spec }) => atob(Spec.Data)).sort(), names.sort());
  });
});

/** The agents' data and the engines' volumes are on disks that drop every unflushed write. */
import assert from "node:assert/strict";
import type { LabHost } from "../../../src/adapters/lab_hosts/host.ts";
import { DROP_WRITES } from "../../support/drop_writes.ts";
import { FILL_WITH_MODES, LIST_WITH_MODES } from "../../support/special_modes.ts";
import { until } from "../../support/until.ts";
import { withFleetLab } from "../support/fleet_lab.ts";

const WRITES = 50;
const MOUNT = 'mount -o loop "$0.disk" "$0"; chmod 700 "$0"';

const volumesOf = ({ layout }: LabHost) => `${layout.folder}/docker/volumes`;
const disksOf = (host: LabHost) => [host.layout.dataDir, volumesOf(host)];

/** `$0` is the first of `args`. */
async function sh(host: LabHost, script: string, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await host.exec(["sh", "-ec", script, ...args]);
  assert.equal(code, 0, stderr);
  return stdout;
}

const inVolume = (host: LabHost, script: string) =>
  sh(host, `cd "$0/files/_data"; ${script}`, volumesOf(host));

async function addDisks(host: LabHost): Promise<void> {
  await host.stop("agent");
  await host.stop("dockerd");
  for (const disk of disksOf(host)) await sh(host, `mkfs.ext4 -q "$0.disk" 2G; ${MOUNT}`, disk);
  await host.startEngine();
  await host.startAgent();
}

async function cutPower(host: LabHost): Promise<void> {
  host.signal("agent", "SIGSTOP");
  const cut = 'echo lost >"$0/unflushed"; perl -e "$1" "$0" "$(losetup -n -O NAME -j "$0.disk")"';
  for (const disk of disksOf(host)) await sh(host, cut, disk, DROP_WRITES);
  await host.stop("agent", "SIGKILL");
  await host.killEngine();
}

async function powerOn(host: LabHost): Promise<void> {
  for (const disk of disksOf(host)) {
    await until("the disk is free", async () => (await host.exec(["umount", disk])).code === 0);
    await sh(host, `${MOUNT}; test ! -s "$0/unflushed"`, disk);
  }
  await host.startEngine();
  await host.startAgent();
}

Deno.test("a power cut loses no acknowledged change, no moved data and no identity", async () => {
  await withFleetLab("power", 2, async (lab) => {
    const [h1, h2] = [lab.host("h1"), lab.host("h2")];
    const onBoth = (act: (host: LabHost) => Promise<void>) => Promise.all([h1, h2].map(act));
    await onBoth(addDisks);
    await lab.form();
    const nodes = () => lab.fleet("h1", "node", "ls", "--format", "{{.ID}} {{.Status}}");
    const before = await nodes();
    assert.equal((await h1.docker(["volume", "create", "files"])).code, 0);
    const files = await inVolume(h1, `${FILL_WITH_MODES}; ${LIST_WITH_MODES}`);
    await lab.fleet("h1", "volume", "move", "files", "h2");
    const names = Array.from({ length: WRITES }, (_, i) => `write-${i}`);
    for (const Name of names) await lab.post("h1", "/configs/create", { Name, Data: btoa(Name) });

    await onBoth(cutPower);
    await onBoth(powerOn);

    await until("both nodes are back", async () => await nodes() === before);
    const stored = await lab.get<{ Spec: { Data: string } }[]>("h1", "/configs");
    assert.deepEqual(stored.map(({ Spec }) => atob(Spec.Data)).sort(), names.sort());
    assert.equal(await inVolume(h2, LIST_WITH_MODES), files);
  });
});

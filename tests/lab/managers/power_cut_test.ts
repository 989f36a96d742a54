/** The agents' data and the engines' volumes are on disks that drop every unflushed write. */
import assert from "node:assert/strict";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { FILL_WITH_MODES, LIST_WITH_MODES } from "../../support/special_modes.ts";
import { until } from "../../support/until.ts";
import { withFleetLab } from "../support/fleet_lab.ts";
import { addDisks, cutPower, powerOn, sh, volumesOf } from "../support/power_cuts.ts";

const WRITES = 50;

const inVolume = (host: LabHost, script: string) =>
  sh(host, `cd "$0/files/_data"; ${script}`, volumesOf(host));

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

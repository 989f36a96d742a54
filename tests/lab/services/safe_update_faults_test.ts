/** Safe updates with a full disk, and with a power cut of the data's node or the leader at each step. */
import assert from "node:assert/strict";
import { withFleetLab } from "../support/fleet_lab.ts";
import { addDisks, sh, volumesOf } from "../support/power_cuts.ts";
import { REGISTRY_SETTINGS } from "../support/registry.ts";
import { type UpdateStep, updateWithPowerCut } from "../support/update_power_cut.ts";
import { UpdatedShop } from "../support/updated_shop.ts";

const ONLY = Deno.env.get("FLEET_UPDATE_FAULTS") ?? "";

Deno.test("no fault during an update loses an acknowledged row", async (t) => {
  await withFleetLab("safe-faults", 2, async (lab) => {
    await Promise.all(lab.lab.hosts.map(addDisks));
    await lab.form();
    await using shop = await UpdatedShop.start(lab);
    await shop.must("up");
    shop.visit();
    let { version } = await shop.serving();
    const step = (name: string, fn: () => Promise<void>) =>
      t.step({ name, fn, ignore: !name.match(ONLY) });
    const isWhole = async () =>
      assert.deepEqual(await shop.serving(), { version, lost: [], isMigrated: false });

    await step("a version that answers 500 is undone", async () => {
      await shop.push("errors");
      const { stdout, stderr } = await shop.fleet("stack update shop");
      assert.match(
        stdout + stderr,
        /are back[:;] shop_app answers with status 500 at port 8000[^]*no table notes/,
      );
      await isWhole();
    });

    await step("a full disk refuses the update while the app serves", async () => {
      await shop.push("good");
      const h2 = lab.host("h2");
      const fill = 'fallocate -l $(($(df --output=avail -k "$0" | tail -1) - 40000))K "$0/filler"';
      await sh(h2, fill, volumesOf(h2));
      // The engine's own disk would take the checkpoint instead.
      const own = `${h2.layout.folder}/docker/fleet-volumes`;
      await sh(h2, 'mount -t tmpfs -o size=1m none "$0"', own);
      const planned = await shop.fleet("stack update --dry-run shop");
      const { stderr } = await shop.fleet("stack update shop");
      await sh(h2, 'umount "$1"; rm "$0/filler"; sync -f "$0"', volumesOf(h2), own);
      assert.match(
        stderr,
        /nothing was changed; h2: a checkpoint of .* needs \d+ MB, and its disk has \d+ MB free/,
      );
      assert.match(planned.stderr, /will change nothing, because of h2[:;] a checkpoint of /);
      assert.equal((await shop.status())?.Last?.ClosedMs, undefined);
      await isWhole();
    });

    const cuts: readonly (readonly [UpdateStep, "good" | "crashes"])[] = [
      ["prepare", "crashes"],
      ["stop", "crashes"],
      ["judge", "crashes"],
      ["undo", "crashes"],
      ["judge", "good"],
      ["open", "good"],
    ];
    let newest = "";
    for (const [at, kind] of cuts) {
      for (const [name, role] of [["h2", "node"], ["h1", "leader"]] as const) {
        await step(
          `a power cut of the ${role} at "${at}", with a version that is ${kind}`,
          async () => {
            if (kind === "good" || newest !== kind) await shop.push(newest = kind);
            const host = lab.host(name);
            const { Outcome, Failure } = await updateWithPowerCut(lab, shop, { host, at });
            console.log(Outcome, Failure?.Reason ?? "");
            assert.ok(
              ["undone", "unchanged", ...kind === "good" ? ["updated"] : []].includes(Outcome),
            );
            assert.doesNotMatch(Failure?.Reason ?? "", /B free/);
            if (Outcome === "updated") {
              version = shop.pushed;
            }
            await isWhole();
          },
        );
      }
    }
  }, { engineSettings: REGISTRY_SETTINGS });
});

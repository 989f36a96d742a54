/** The docs' way back to the real Docker Compose, with PostgreSQL's data on the second host. */
import assert from "node:assert/strict";
import { composeShop, loadShopImage } from "../support/compose_shop.ts";
import { idleService } from "../support/home_server/images.ts";
import { withSharedCluster } from "../support/shared_cluster.ts";

Deno.test("fleet eject hands a stack back to Docker Compose with its data", async () => {
  await withSharedCluster({ hosts: 2, managers: 1 }, async (lab) => {
    await loadShopImage(lab);
    const { sh, write } = await composeShop(lab, "shop");
    await sh("fleet up");
    await write("fleet");
    await sh("fleet volume move shop_wal h2");
    await write("fleet");

    assert.match(await sh("fleet eject --dry-run"), /shop\/files: moves here from h2/);
    const said = await sh("fleet eject --yes");
    assert.match(said, /shop runs under Docker Compose/);
    assert.doesNotMatch(said, /level=warning/);
    assert.match(await sh("docker compose ps"), /shop-db-1 .* Up .*8342/);
    await write("compose");
    await sh("docker compose up -d --force-recreate");
    await write("compose");

    await sh("fleet up --yes");
    await write("fleet");
    await sh("fleet down");

    // Each of several containers keeps its anonymous volume, in both directions.
    const pair = JSON.stringify({
      services: { web: { ...idleService("/v"), deploy: { replicas: 2 } } },
    });
    const inPair = (line: string) => sh(`cd pair; ${line}`);
    const inBoth = (program: string, line: string) =>
      inPair(`for n in 1 2; do ${program} compose exec -T --index $n web sh -c "${line}"; done`);
    await sh(`mkdir pair; echo '${pair}' >pair/compose.yaml`);
    await inPair("docker compose up -d");
    await inBoth("docker", "echo $n >/v/rows");
    await inPair("fleet up --yes");
    assert.equal(await inBoth("fleet", "cat /v/rows"), "1\n2\n");
    await inPair("fleet eject --yes");
    assert.equal(await inBoth("docker", "cat /v/rows"), "1\n2\n");
    await inPair("docker compose down --volumes");
  });
});

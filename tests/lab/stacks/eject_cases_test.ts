/** `fleet eject` and anonymous volumes in the less common cases, with the real Docker Compose. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { composeShop, loadShopImage, SHOP } from "../support/compose_shop.ts";
import { withFleetLab } from "../support/fleet_lab.ts";

const ON_H2 = SHOP.replace(
  "    user:",
  '    deploy: { placement: { constraints: ["node.hostname==${NODE:-h2}"] } }\n    user:',
);
/** Debian 12's client speaks an older API, under which a prune removes named volumes too. */
const PRUNE = "DOCKER_API_VERSION=1.42 docker system prune -f --volumes";

Deno.test("the way back to Docker Compose", async (t) => {
  await withFleetLab("eject", 2, async (lab) => {
    const [h1, h2] = [lab.host("h1"), lab.host("h2")];
    for (const host of [h1, h2]) {
      const own = "d=/var/lib/fleet-stacks; mkdir -p $d; mount -t tmpfs -o size=1g own $d";
      await host.exec(["sh", "-c", own]);
    }
    await lab.form({ managers: 1 });
    await loadShopImage(lab);
    const marked = async (host = h1) =>
      (await host.docker(["volume", "ls", "-qf", "label=com.docker.volume.anonymous"])).stdout
        .trim();

    await t.step("a volume from Compose outlives prunes, a move, and the way back", async () => {
      const { sh, attempt, write } = await composeShop(lab, "first");
      await sh("docker compose up -d");
      await write("compose");
      const volume = await marked();
      await sh("fleet up --yes");
      assert.equal(await marked(), "");
      await sh(`fleet stop first_db; ${PRUNE}; fleet start first_db`);
      await write("fleet");
      await sh(`fleet volume move ${volume} h2; fleet down`);
      assert.equal((await h2.exec(["sh", "-c", PRUNE])).code, 0);

      // Compose alone starts an empty app, and eject does not mistake it for the stack.
      await sh("docker compose up -d");
      assert.match((await attempt("fleet eject -y")).stderr, /does not have the stack's volume/);
      await sh("docker compose down");
      assert.match(await sh("fleet eject -y"), /what h1 has in volume first_wal is set aside/);
      await write("compose");
      await sh("fleet eject -y");
      await write("compose");
      await sh(`docker compose stop; docker compose rm -fv; ${PRUNE}; fleet up --yes`);
      await write("fleet");
      await sh("fleet down");
    });

    await t.step(
      "a volume that is still marked becomes safe at the next stop or start",
      async () => {
        const name = (await h1.docker(["volume", "create"])).stdout.trim();
        const run = ["--name", "old", "-v", `${name}:/d`, "busybox:latest", "touch", "/d/row"];
        await h1.docker(["run", ...run]);
        await lab.fleet(
          "h1",
          ..."service create --name kept --stop-grace-period 0s".split(" "),
          ...["--constraint", "node.hostname==h1", "--mount", `src=${name},dst=/d`],
          ...["busybox:latest", "sleep", "1000"],
        );
        await h1.docker(["rm", "-v", "old"]);
        assert.equal(await marked(), name);
        await h1.exec(["sh", "-ec", `fleet stop kept; ${PRUNE}; fleet start kept`]);
        assert.equal(await lab.fleet("h1", "exec", "kept", "ls", "/d"), "row\n");
        await lab.fleet("h1", "service", "rm", "kept");
      },
    );

    const { sh, attempt, write, folder } = await composeShop(lab, "far", ON_H2);
    const isRefused = async (why: RegExp) => {
      assert.match((await attempt("fleet eject -y")).stderr, why);
      assert.match(await sh("fleet service ls"), /far_db/);
    };

    await t.step("a refusal changes nothing", async () => {
      await sh("echo seed >files/seed; fleet up");
      await write("fleet");
      await h2.exec(["sh", "-c", "head -c 400M /dev/zero >/var/lib/fleet-stacks/far/files/big"]);
      await h1.exec(["sh", "-c", "head -c 700M /dev/zero >/var/lib/fleet-stacks/full"]);
      await isRefused(/far\/files.* needs .* on this node: make room on it/);
      await h1.exec(["rm", "/var/lib/fleet-stacks/full"]);
      await h2.exec(["rm", "/var/lib/fleet-stacks/far/files/big"]);
      assert.match((await attempt("fleet eject")).stderr, /add --yes/);
      await h2.stop("agent");
      await isRefused(/h2.* does not answer/);
      await h2.startAgent();
      await until("h2 is back", async () => (await attempt("fleet eject --dry-run")).code === 0);
      await write("fleet");
    });

    await t.step("a killed eject continues, and the stack's folder becomes ./files", async () => {
      await attempt(
        "mkfifo /run/said; fleet eject -y >/run/said 2>&1 & grep -q copying /run/said; kill -9 $!",
      );
      const said = await sh("fleet eject -y");
      assert.ok(said.includes(`becomes ${folder}/files`), said);
      await write("compose");
      assert.match((await attempt("fleet up --yes")).stderr, /node\.hostname/);
      await sh("NODE=h1 fleet up --yes");
      await write("fleet");
      assert.equal(await sh("wc -l <files/all"), "4\n");
    });

    await t.step(
      "data that Compose has made anew is taken over without --start-empty",
      async () => {
        await sh("fleet eject -y; docker compose down -v; rm files/all");
        const anew = await composeShop(lab, "far", SHOP);
        await sh("docker compose up -d");
        await anew.write("compose");
        await sh("fleet up --yes");
        await anew.write("fleet");
      },
    );
  });
});

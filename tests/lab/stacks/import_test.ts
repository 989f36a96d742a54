/** Tests importing services from a real Docker Swarm (on h2) into a fleet cluster (on h1). */
import assert from "node:assert/strict";
import { withFleetLab } from "../support/fleet_lab.ts";
import { until } from "../../support/until.ts";

const STACK = `version: "3.8"
services:
  web:
    image: busybox:latest
    command: sh -c "cat /etc/site.conf; sleep 100000"
    stop_grace_period: 1s
    environment: [COLOR=blue]
    configs: [{source: site, target: /etc/site.conf}]
    networks: [back]
    deploy: {replicas: 2, labels: {tier: front}}
  safe:
    image: busybox:latest
    command: [sleep, "100000"]
    stop_grace_period: 1s
    secrets: [pw]
    networks: [back]
networks: {back: {attachable: true, labels: {kind: l}}}
configs: {site: {file: ./site.conf}}
secrets: {pw: {file: ./pw.txt}}
`;

interface Found {
  readonly Spec: {
    readonly Name: string;
    readonly Labels: unknown;
    readonly TaskTemplate: unknown;
  };
}

Deno.test("fleet imports the services, networks and configs of a Docker Swarm", async (t) => {
  await withFleetLab("import", 2, async (lab) => {
    const [ours, theirs] = [lab.host("h1"), lab.host("h2")];
    await lab.fleet("h1", "init", "--advertise-addr", ours.address);
    const swarm = async (...args: string[]) => {
      const { code, stdout, stderr } = await theirs.docker(args);
      assert.equal(code, 0, `docker ${args.join(" ")}: ${stderr}`);
      return stdout;
    };
    const runs = (service: string, count: number) =>
      until(
        `${service} runs`,
        async () => (await lab.running(service)).length === count,
      );
    const container = async (service: string) => {
      const found = (await lab.containers(service)).find(({ host }) => host === "h1");
      assert.ok(found, `no container of ${service}`);
      return found;
    };
    const folder = await Deno.makeTempDir();
    const from = ["--from", `unix://${theirs.layout.engineSocket}`];
    const imported = (...flags: string[]) => lab.try("h1", "import", "swarm", ...from, ...flags);
    try {
      await Deno.writeTextFile(`${folder}/a.yml`, STACK);
      await Deno.writeTextFile(`${folder}/site.conf`, "hello\n");
      await Deno.writeTextFile(`${folder}/pw.txt`, "s3cret");
      const early = await imported();
      assert.equal(early.code, 1);
      assert.match(early.stderr, /is not a Swarm manager/);
      const nobody = await lab.try("h1", "import", "swarm", "--from", "unix:///run/no-engine.sock");
      assert.equal(nobody.code, 1);
      assert.match(nobody.stderr, /no Docker Engine answers at unix:\/\/\/run\/no-engine\.sock/);
      await swarm("swarm", "init", "--advertise-addr", theirs.address);
      await swarm("stack", "deploy", "--resolve-image", "never", "-c", `${folder}/a.yml`, "shop");
      // Swarm refuses the update if it changes the node itself at the same moment.
      const label = ["node", "update", "--label-add", "zone=b", "h2"];
      await until("the node has its label", async () => (await theirs.docker(label)).code === 0);
      const before = await swarm("service", "inspect", "shop_web", "shop_safe");

      await t.step("a dry run shows the plan and changes nothing", async () => {
        const { code, stdout, stderr } = await imported("--dry-run");
        assert.equal(code, 0, stderr);
        assert.deepEqual(stdout.trim().split("\n"), [
          "create network shop_back",
          "create config shop_site",
          "create service shop_web",
          "stack shop: 1 service of the above",
          "create secret shop_pw by hand, because a Swarm does not reveal its data: needed by shop_safe",
          "left out: labels zone=b of node h2, because no such node has joined yet",
        ]);
        assert.equal(await lab.fleet("h1", "service", "ls", "--quiet"), "");
      });

      await t.step(
        "networks, configs and services are imported; services with a missing secret follow later",
        async () => {
          const { code, stderr } = await imported();
          assert.equal(code, 0, stderr);
          // Count the tasks, not the containers: Swarm's containers on h2 have the same labels.
          await runs("shop_web", 2);
          await Deno.mkdir(`${folder}/secrets`);
          await Deno.writeTextFile(`${folder}/secrets/shop_pw`, "s3cret");
          const again = await imported("--secret-dir", `${folder}/secrets`);
          assert.equal(again.code, 0, again.stderr);
          assert.match(again.stdout, /service shop_web already exists/);
          await runs("shop_safe", 1);
          const web = await container("shop_web");
          assert.equal(await lab.docker("h1", "exec", web.id, "cat", "/etc/site.conf"), "hello\n");
          const safe = await container("shop_safe");
          assert.equal(
            await lab.docker(
              "h1",
              "exec",
              safe.id,
              "cat",
              "/run/secrets/shop_pw".replace("shop_", ""),
            ),
            "s3cret",
          );
        },
      );

      await t.step("the imported services have the same specs, and form one stack", async () => {
        const specs = (text: string) =>
          (JSON.parse(text.replaceAll(/"[a-z0-9]{25}"/g, '"ID"')) as Found[]).map(({ Spec }) =>
            Spec
          );
        assert.deepEqual(
          specs(await lab.docker("h1", "service", "inspect", "shop_web", "shop_safe")),
          specs(before),
        );
        assert.match(await lab.fleet("h1", "stack", "ls"), /^shop\s+2$/m);
        // Deploying the stack's original file would change nothing.
        const diff = await lab.fleet(
          "h1",
          "stack",
          "diff",
          "--resolve-image",
          "never",
          "-c",
          `${folder}/a.yml`,
          "shop",
        );
        assert.equal(diff, "service shop_safe: no change\nservice shop_web: no change\n");
      });

      await t.step(
        "each import is a version with a verdict, and the first can come back",
        async () => {
          const history = () =>
            lab.fleet("h1", "stack", "history", "--format", "{{.Version}} {{.Result}}", "shop");
          await until(
            "the leader has judged",
            async () => /^2 converged\n1 /.test(await history()),
          );
          await lab.fleet("h1", "stack", "rollback", "--to", "1", "--prune", "--yes", "shop");
          assert.match(await lab.fleet("h1", "stack", "ls"), /^shop\s+1$/m);
          await runs("shop_web", 2);
        },
      );

      await t.step("the import has not changed the Swarm", async () => {
        assert.equal(await swarm("service", "inspect", "shop_web", "shop_safe"), before);
        await until(
          "the Swarm's tasks still run",
          async () =>
            /shop_web 2\/2/.test(
              await swarm("service", "ls", "--format", "{{.Name}} {{.Replicas}}"),
            ),
        );
      });
    } finally {
      await theirs.docker(["swarm", "leave", "--force"]);
      await Deno.remove(folder, { recursive: true });
    }
  });
});

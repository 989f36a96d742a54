/** Domains and images with programs that fleet does not control: apps, authorities, registries. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { LabAuthority } from "../support/authority.ts";
import { withFleetLab } from "../support/fleet_lab.ts";
import { ownClient } from "../support/own_client.ts";
import { loadProxyImage } from "../support/proxy_image.ts";
import { LabRegistry, PASSWORD, REGISTRY_SETTINGS, USER } from "../support/registry.ts";
import { checkLocalNames, FIRST_HOME } from "../support/local_names.ts";

const engineSettings = { ...REGISTRY_SETTINGS, features: { "containerd-snapshotter": true } };
const DOCKERFILE = `FROM busybox:latest
COPY index.html /www/
EXPOSE 3000 53/udp
CMD httpd -p 127.0.0.1:9000; exec httpd -f -p 3000 -h /www
`;

Deno.test("an image from a registry is served under its domains", async (t) => {
  await withFleetLab("outside", 2, async (lab) => {
    const [h1, h2] = [lab.host("h1"), lab.host("h2")];
    await h2.exec(["ip", "addr", "add", FIRST_HOME, "dev", "eth0", "nodad"]);
    const [registry, authority] = await Promise.all([
      LabRegistry.start(h1),
      LabAuthority.start(h1),
      loadProxyImage([h1, h2]),
      lab.form(),
    ]);
    const fleet = (...args: string[]) => lab.fleet("h1", ...args);
    const says = async (expected: RegExp, look: () => Promise<string>) => {
      let last = "";
      await until(`${expected}`, async () => expected.test(last = await look()))
        .catch(() => assert.match(last, expected));
    };
    const problems = async () => JSON.stringify(await lab.get("h1", "/fleet/problems"));
    const curl = async (...args: string[]) =>
      (await h2.exec(["curl", "-s", "-m", "9", ...args])).stdout;
    const image = `${registry.address}/app:1`;
    const folder = `${h1.layout.folder}/app`;
    await Deno.mkdir(folder);
    await Deno.writeTextFile(`${folder}/Dockerfile`, DOCKERFILE);
    await Deno.writeTextFile(`${folder}/index.html`, "hello");
    await ownClient(h1, folder, "buildx", "build", "--provenance=true", "--tag", image, ".");
    await lab.docker("h1", "--config", registry.login, "push", image);
    await lab.tryWith(
      "h1",
      ["registry", "login", "-u", USER, "--password-stdin", registry.address],
      PASSWORD,
    );
    await fleet(
      ...["domain", "set", "--email", "änn@example.com"],
      ...["--authority", authority.directory, "--authority-root", authority.root],
    );
    const domains = ["a.lan,http-only", "b.lan:81,http-only", "c.lan:9000", "app.example.com"];
    await fleet(
      ...["service", "create", "-d", "--name", "app", "--constraint", "node.hostname==h2"],
      ...domains.flatMap((domain) => ["--domain", domain]),
      image,
    );
    await lab.converged("app", 1);

    await t.step("a domain without a port uses the image's one exposed port", async () => {
      await says(/^hello$/, () => curl("-H", "Host: a.lan", h1.address));
    });

    await t.step("a worker gets its platform while the registry is off", async () => {
      const copies = () => lab.get<{ Name: string; Digest: string }[]>("h1", "/fleet/images");
      await until("the whole copy", async () => (await copies()).length === 1);
      const [{ Name, Digest } = assert.fail()] = await copies();
      await registry.stop();
      const base = `http://${Name.replace("/", "/v2/")}`;
      const read = async (path: string) => JSON.parse(await curl(`${base}/${path}`));
      const [{ digest }, attestation] = (await read(`manifests/${Digest}`)).manifests;
      const { config, errors } = await read(`manifests/${digest}`);
      assert.equal(errors, undefined);
      assert.equal((await read(`blobs/${config.digest}`)).errors, undefined);
      // Attestations cost a pull, and only Engine 29 needs them: see public_images_test.ts.
      const unneeded = await read(`manifests/${attestation.digest}`);
      assert.equal(unneeded.errors[0].code, "MANIFEST_UNKNOWN");
      // These are the requests that Engine 29 adds to a pull.
      for (const path of [`referrers/${digest}`, `manifests/${digest.replace(":", "-")}`]) {
        assert.match(await curl("-w", "%{http_code}", `${base}/${path}`), /404$/);
      }
    });

    await t.step("a refused registration says what helps", async () => {
      await says(/no account at the authority yet .*fleet domain set --email/, problems);
      await authority.setAddresses("app.example.com", [h1.address]);
      await Deno.writeTextFile(`${folder}/hook`, authority.hook(), { mode: 0o755 });
      await fleet("domain", "set", "--email", "", "--dns-hook", `${folder}/hook`);
      await until("the certificate", async () => await authority.issued() === 1);
    });

    await t.step("a trusted proxy is not redirected", async () => {
      const open = () =>
        curl("-H", "Host: app.example.com", "-H", "X-Forwarded-Proto: https", h1.address);
      await says(/does not trust the proxy/, open);
      await fleet("domain", "set", "--trusted-proxies", h2.address);
      await says(/^hello$/, open);
    });

    await t.step("a closed port is a problem until the domain is corrected", async () => {
      await says(
        /nothing in service app listens on port 81, only on 3000, 127.0.0.1:9000"/,
        problems,
      );
      const { stdout } = await lab.try("h1", "doctor", "--quiet");
      assert.match(stdout, /domain c.lan: service app listens on 127.0.0.1:9000, which the proxy/);
      await fleet("service", "update", "-d", "--domain", "b.lan,http-only", "app");
      assert.doesNotMatch(await problems(), /domain-port/);
      await says(/^hello$/, () => curl("-H", "Host: b.lan", h1.address));
      assert.equal((await lab.tasks("app")).length, 1, "no task was replaced");
    });

    await t.step("a local name refuses visitors from outside", () => checkLocalNames(lab));
  }, { engineSettings });
});

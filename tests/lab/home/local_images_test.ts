/** Images of `docker build` and `fleet compose build`, with both image stores. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { moveTag, registryOf, startRegistry } from "../support/judge/outsider.ts";
import { REFUSALS } from "../support/refusing_registry.ts";

const LASTS = { command: ["sleep", "9999"], stop_grace_period: "0s" };
const on = (host: string) => ({ placement: { constraints: [`node.hostname==${host}`] } });

for (const usesContainerd of [true, false]) {
  const engineSettings = { features: { "containerd-snapshotter": usesContainerd } };
  Deno.test(`local images with ${usesContainerd ? "containerd's" : "the classic"} store`, (t) =>
    withHomeServer("local", { hosts: 3, engineSettings }, async (server) => {
      const [h1, h2, h3] = [server.host("h1"), server.host("h2"), server.host("h3")];
      await startRegistry(h3);
      const registry = registryOf(h3);
      await h1.sh(`fleet init --advertise-addr ${h1.address}`);
      const project = async (name: string, services: object) => {
        const cwd = `${PROJECTS}/${name}`;
        await h1.writeProject(cwd, { services });
        return { cwd };
      };
      const marks = async (host: typeof h1, name: string) =>
        (await host.sh(`for id in $(docker ps -q -f label=com.docker.compose.project=${name}); do
  docker exec $id sh -c 'echo $MARK'
done`)).trim();
      const ids = (name: string) =>
        h1.sh(`docker ps -q -f label=com.docker.compose.project=${name}`);
      // An attestation gives each build a new id. Engine 29 adds one by default.
      const attest = usesContainerd ? "--provenance=true" : "";
      const build = (image: string, mark: string) =>
        h1.sh(`docker build -q ${attest} -t ${image} -`, {
          stdin: `FROM busybox\nENV MARK=${mark}\n`,
        });

      await t.step("up runs each image of docker build, also after down", async () => {
        // One registry lacks its image, and the other cannot be reached.
        const images = [`${registry}/mine`, `${h3.address}:1/mine`];
        const [a, b] = images.map((image) => ({ ...LASTS, image }));
        const at = await project("own", { a, b });
        for (const [mark, line] of [["1", "up"], ["2", "up"], ["3", "down; fleet up"]] as const) {
          for (const image of images) await build(image, mark);
          await h1.sh(`fleet ${line} -d`, at);
          assert.equal(await marks(h1, "own"), `${mark}\n${mark}`);
        }
        const before = await ids("own");
        for (const image of images) await build(image, "3");
        assert.doesNotMatch(await h1.sh("fleet up -d", at), /Updating/);
        await h1.sh("fleet compose restart", at);
        assert.equal(await ids("own"), before);
        for (const image of images) await build(image, "4");
        await h1.sh("fleet service update -q --force own_a; fleet service update -q --force own_b");
        assert.equal(await marks(h1, "own"), "3\n3");
        await h1.sh("fleet compose down --rmi all", at);
        assert.doesNotMatch(
          await h1.sh("docker images --format '{{.Repository}}:{{.Tag}}'"),
          /mine:\w/,
        );
      });

      await t.step("after down, up runs a build that another project has started", async () => {
        const a = { ...LASTS, image: `${h3.address}:1/both` };
        const shop = await project("shop", { a });
        const staging = await project("staging", { a });
        await build(a.image, "0");
        await h1.sh("fleet up -d", shop);
        for (const [mark, cleanup] of [["1", "true"], ["2", "docker image prune -f"]] as const) {
          await h1.sh("fleet down", shop);
          await build(a.image, mark);
          await h1.sh(`fleet up -d; ${cleanup}`, staging);
          await h1.sh("fleet up -d", shop);
          assert.equal(await marks(h1, "shop"), mark);
        }
        for (const at of [shop, staging]) await h1.sh("fleet down", at);
      });

      await t.step("--pull always brings a removed tag back, as with Compose", async () => {
        const image = `${registry}/app:removed`;
        const at = await project("removed", { a: { ...LASTS, image } });
        await moveTag(h3, "removed", 1);
        await h1.sh("fleet compose create", at);
        for (const verb of ["create", "up -d"]) {
          await h1.sh(`docker rmi -f ${image}; fleet compose ${verb} --pull always`, at);
          await h1.sh(`docker image inspect ${image}`);
        }
        await h1.sh("fleet down", at);
      });

      await t.step("a build has its name in the engine, for the builds after it", async () => {
        const inline = (dockerfile_inline: string, more = {}) => ({ dockerfile_inline, ...more });
        const at = await project("made", {
          app: { ...LASTS, depends_on: ["base"], build: inline("FROM base") },
          base: {
            ...{ ...LASTS, image: "base" },
            build: inline("FROM root", { additional_contexts: { root: "service:root" } }),
          },
          root: { profiles: ["never"], build: inline("FROM busybox\nARG M=1\nENV MARK=$$M") },
        });
        await h1.sh("fleet compose up -d", at);
        assert.equal(await marks(h1, "made"), "1\n1");
        await h1.sh("fleet compose build --build-arg M=2; fleet compose up -d", at);
        assert.equal(await marks(h1, "made"), "2\n2");
        await build("made-app", "3");
        await h1.sh("fleet compose up -d", at);
        assert.deepEqual((await marks(h1, "made")).split("\n").sort(), ["2", "3"]);
        assert.doesNotMatch(
          await h1.sh("fleet compose up -d 2>&1", at),
          /Updating|Building|Stored/,
        );
        await h1.sh("fleet compose down --rmi local", at);
        await h1.sh("! docker image inspect made-app && docker image inspect base");
        assert.doesNotMatch(await h1.sh("fleet image ls"), /made\/app/);
      });

      await t.step("build --push sends an image to its registry", async () => {
        const image = `${registry}/sent:1`;
        const at = await project("sent", {
          a: { image, build: { dockerfile_inline: "FROM base" } },
        });
        await h1.sh("fleet compose build --push; fleet compose push; fleet compose pull", at);
        await h1.sh(`curl -fs http://${registry}/v2/sent/tags/list | grep '"1"'`);
      });

      await t.step("an update keeps the image's name, and changes no other app", async () => {
        const image = `${registry}/app:shared`;
        const a = { ...LASTS, image };
        const [one, two] = [await project("one", { a }), await project("two", { a })];
        const runs = async (name: string) =>
          (await h1.sh(`docker exec ${name}-a-1 sh -c 'echo $VERSION'
docker ps -f name=${name}-a-1 --format {{.Image}}`)).trim().split("\n");
        await moveTag(h3, "shared", 1);
        for (const at of [one, two]) await h1.sh("fleet up -d", at);
        await moveTag(h3, "shared", 2);
        await h1.sh("fleet up -d --pull always", one);
        assert.deepEqual(await runs("one"), ["2", image]);
        assert.doesNotMatch(await h1.sh("fleet up -d", two), /Updating/);
        await h1.sh("fleet stack rollback -y one; fleet up -d", one);
        assert.equal((await runs("one"))[0], "1");
        await h1.sh(`docker pull ${image}; fleet up -d`, two);
        assert.deepEqual(await runs("two"), ["2", image]);
      });

      await t.step("eject starts the images that the stack has run", async () => {
        const [image, pulled] = [`${registry}/left`, `${registry}/app:left`];
        const files = (mark: string) =>
          project("left", {
            a: { ...LASTS, image },
            b: { ...LASTS, build: { dockerfile_inline: `FROM busybox\nENV MARK=${mark}` } },
            c: { ...LASTS, image: pulled, pull_policy: "always" },
          });
        await build(image, "1");
        await moveTag(h3, "left", 1);
        await h1.sh("fleet up -d", await files("1"));
        await build(image, "2");
        await moveTag(h3, "left", 2);
        const at = await files("2");
        const { stderr } = await h1.try("fleet eject --yes", at);
        assert.match(stderr, /would start another .*left:latest than left_a/);
        await h1.sh(`${/"(docker tag .*)"/.exec(stderr)![1]}; fleet eject --yes`, at);
        const versions =
          "for s in a b c; do docker compose exec $s sh -c 'echo $MARK$VERSION'; done";
        assert.equal((await h1.sh(versions, at)).trim(), "1\n1\n1");
      });

      await t.step("an image of docker build reaches another node", async () => {
        const token = (await h1.sh("fleet join-token -q worker")).trim();
        await h2.sh(`fleet join --token ${token} ${h1.address}`);
        const image = `${h3.address}:1/far`;
        const at = await project("far", { a: { ...LASTS, image, deploy: on("h2") } });
        for (const mark of ["1", "2"]) {
          await build(image, mark);
          await h1.sh("fleet up -d", at);
          assert.equal(await marks(h2, "far"), mark);
        }
        await build(image, "2");
        assert.doesNotMatch(await h1.sh("fleet up -d", at), /Updating/);
      });

      await t.step("each kind of refused pull leaves the app alone", async () => {
        const program = await Deno.readTextFile(
          new URL("../support/refusing_registry.ts", import.meta.url),
        );
        await h2.write(`${PROJECTS}/registry.ts`, program);
        await h2.sh(
          `setsid -f ${Deno.execPath()} run -N ${PROJECTS}/registry.ts ${h2.address} </dev/null >/dev/null 2>&1`,
        );
        await until(
          "it answers",
          async () => (await h1.try(`curl http://${registryOf(h2)}`)).code === 0,
        );
        await h1.sh("fleet up -d", await project("kept", { a: { ...LASTS, image: "busybox" } }));
        const before = await ids("kept");
        const wrong: string[] = [];
        for (const [name, { advice }] of Object.entries(REFUSALS)) {
          const at = await project("kept", {
            a: { ...LASTS, image: `${registryOf(h2)}/team/${name}` },
          });
          const { stderr } = await h1.try("fleet up -d", at);
          if (!advice.test(stderr) || !stderr.includes("nothing was changed")) wrong.push(stderr);
        }
        assert.deepEqual(wrong, []);
        await h2.sh(`docker tag busybox ${h3.address}:1/away`);
        const away = await project("kept", { a: { ...LASTS, image: `${h3.address}:1/away` } });
        assert.match(
          (await h1.try("fleet up -d", away)).stderr,
          /is not on h1.*nothing was changed/,
        );
        assert.equal(await ids("kept"), before);
      });
    }));
}

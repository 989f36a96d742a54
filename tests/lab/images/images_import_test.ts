/** Tests that `fleet image push` reads layers directly from the files of both image stores. */
import assert from "node:assert/strict";
import { testEngines } from "@/scripts/fetch_engine.ts";
import { withFleetLab } from "../support/fleet_lab.ts";
import { until } from "../../support/until.ts";
import { ownClient } from "../support/own_client.ts";

/**
 * Builds an image whose layers exercise the special cases of the tar format. One layer is large
 * enough to be compressed as several gzip members.
 */
const DOCKERFILE = `FROM busybox:latest
RUN mkdir -p /d/gone /d/emptied && cd /d && echo old >gone/a && echo old >emptied/a \\
 && head -c 9000000 /dev/urandom >noise && seq 500000 >größe && ln größe hard && ln -s noise soft \\
 && echo long >$(printf %0200d 1) && : >empty && mkfifo pipe
RUN rm -r /d/gone /d/emptied && mkdir /d/emptied && chmod 600 /d/noise && chown 7:7 /d/noise
`;
const LISTING =
  "cd /d && find . -type f | sort | xargs md5sum && find . | sort | xargs stat -c '%n %a %u %F'";

const hasOtherEngines = Boolean(Deno.env.get("FLEET_LAB_ENGINE"));

Deno.test("images are imported without a push by the engine", async (t) => {
  // Enable the containerd image store. The setting takes effect only on the second host: the first
  // host runs Engine 20.10, which ignores it.
  const mixed = {
    engines: await testEngines(["bookworm", "sid"]),
    ...!hasOtherEngines && { engineSettings: { features: { "containerd-snapshotter": true } } },
  };
  const folder = await Deno.makeTempDir({ prefix: "import" });
  await withFleetLab("import", 2, async (lab) => {
    await lab.form({ managers: 2 });
    const docker = (host: string, ...args: string[]) => ownClient(lab.host(host), folder, ...args);
    const build = async (name: string, dockerfile: string) => {
      await Deno.writeTextFile(`${folder}/Dockerfile`, dockerfile);
      await docker("h1", "build", "-t", `127.0.0.1:2378/${name}`, ".");
      return `127.0.0.1:2378/${name}`;
    };
    const push = async (image: string) => {
      const { code, stderr } = await lab.try("h1", "image", "push", image);
      assert.equal(code, 0, stderr);
      return stderr;
    };
    /** True if the engine itself has pushed the image, in which case it has recorded a digest. */
    const engineHasPushed = async (image: string) =>
      (await docker("h1", "inspect", "-f", "{{.RepoDigests}}", image)).includes("@");
    const storedDigest = async (name: string) =>
      (await lab.get<{ Digest: string }>("h1", `/fleet/images/${name}`)).Digest;
    const assertSameOnBoth = async (image: string) => {
      const listing = (host: string) => docker(host, "run", "--rm", image, "sh", "-c", LISTING);
      assert.equal(await listing("h2"), await listing("h1"));
    };
    const containerdStep = (name: string, run: () => Promise<void>) =>
      t.step({
        name: hasOtherEngines ? `${name} [needs containerd's store]` : name,
        ignore: hasOtherEngines,
        fn: async () => {
          assert.match(await docker("h2", "info", "-f", "{{.DriverStatus}}"), /containerd/);
          await run();
        },
      });

    await t.step("another engine gets the same files", async () => {
      const image = await build("app:1", DOCKERFILE);
      assert.match(await push(image), /layers sent: 3, in the cluster already: 0/);
      assert.equal(await engineHasPushed(image), false);
      await assertSameOnBoth(image);
    });

    await t.step(
      "another image on the same layers sends only its own, also after a restart",
      async () => {
        await lab.host("h1").stop("agent");
        await lab.host("h1").startAgent();
        await until(
          "the managers accept writes again",
          async () =>
            (await lab.try("h1", "node", "update", "--label-add", "back=yes", "h1")).code === 0,
        );
        const image = await build("other:1", `${DOCKERFILE}RUN echo new >/d/new\n`);
        assert.match(await push(image), /layers sent: 1, in the cluster already: 3/);
        await assertSameOnBoth(image);
      },
    );

    await t.step("an image that the engine has pushed keeps its digest", async () => {
      // The cluster already has the base layer from the imports above. The engine pushes it again.
      const image = await build("plain:1", "FROM busybox:latest\nCOPY Dockerfile /\n");
      await docker("h1", "push", image);
      const digest = await storedDigest("plain:1");
      assert.match(await push(image), /layers sent: 0, in the cluster already: 2/);
      assert.equal(await storedDigest("plain:1"), digest);
    });

    await t.step("the engine pushes an image with a file name that is not UTF-8", async () => {
      const image = await build("odd:1", "FROM busybox:latest\nRUN echo odd >$(printf '/\\377')\n");
      await push(image);
      assert.equal(await engineHasPushed(image), true);
      assert.equal(
        await docker("h2", "run", "--rm", image, "sh", "-c", "cat $(printf '/\\377')"),
        "odd\n",
      );
    });

    await containerdStep(
      "layers of containerd's store are copied, and outlive the engine's image",
      async () => {
        const image = "127.0.0.1:2378/packed:1";
        await Deno.writeTextFile(`${folder}/Dockerfile`, DOCKERFILE);
        await docker("h2", "build", "-t", image, ".");
        await lab.fleet("h2", "image", "push", image);
        const id = await docker("h2", "image", "inspect", "-f", "{{.Id}}", image);
        assert.equal(await storedDigest("packed:1"), id.trim());
        const find = [
          "find",
          `${lab.host("h2").layout.dataDir}/images`,
          "-size",
          "+8M",
          "-links",
          "1",
        ];
        assert.notEqual((await lab.host("h2").exec(find)).stdout, "");
        await docker("h2", "rmi", image);
        await docker("h2", "builder", "prune", "-af");
        await assertSameOnBoth(image);
      },
    );

    await t.step("two nodes with different damaged layers repair each other", async () => {
      const image = await build(
        "worn:1",
        `${DOCKERFILE.replace("9000000", "31000000")}RUN head -c 12500000 /dev/urandom >/d/more\n`,
      );
      await push(image);
      const layerOn = async (host: string, size: string) => {
        const folder = `${lab.host(host).layout.dataDir}/images/sha256`;
        return (await lab.host(host).exec(["find", folder, "-size", size])).stdout.trim();
      };
      const layers = { h1: await layerOn("h1", "12M"), h2: await layerOn("h2", "+30M") };
      await lab.host("h1").exec(["dd", "if=/dev/null", `of=${layers.h1}`, "bs=1M", "seek=3"]);
      await lab.host("h2").exec([
        "dd",
        "if=/dev/zero",
        `of=${layers.h2}`,
        "count=1",
        "conv=notrunc",
      ]);
      await until(
        "the pull succeeds",
        async () => (await lab.host("h2").docker(["pull", image])).code === 0,
      );
      await assertSameOnBoth(image);
      // Nothing has read the layer on h1 yet.
      const url = `http://127.0.0.1:2378/v2/worn/blobs/sha256:${layers.h1.slice(-64)}`;
      await lab.host("h1").exec(["curl", "-so", "/dev/null", url]);
      for (const [host, layer] of Object.entries(layers)) {
        await until(
          `the layer on ${host} is whole again`,
          async () =>
            (await lab.host(host).exec(["sha256sum", layer])).stdout.startsWith(layer.slice(-64)),
        );
      }
    });
  }, mixed);
  await Deno.remove(folder, { recursive: true });
});

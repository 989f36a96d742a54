/** Tests image pushes and image cleanup while the disk of one of three nodes is completely full. */
import assert from "node:assert/strict";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import type { ListedImage } from "@/src/features/images/model/image.ts";
import { withFleetLab } from "../support/fleet_lab.ts";
import { until } from "../../support/until.ts";

const APP = "127.0.0.1:2378/app";
/** Imports an image named $0. Its only layer contains busybox and $1 random bytes. */
const IMPORT = `d=$(mktemp -d); cp "$(command -v busybox)" "$d"; head -c "$1" /dev/urandom >"$d/x"
tar -C "$d" -c . | docker import -c 'CMD ["/busybox", "sleep", "100000"]' - "$0"; rm -r "$d"`;
/** Takes the agent's reserve, shrinks the tmpfs at $0 to its usage plus 4 MiB, and fills it. */
const FILL = `rm -f "$0/reserve"
mount -o "remount,size=$(($(df -k --output=used "$0" | tail -1) + 4096))k" "$0"
! dd if=/dev/zero of="$0/filler" bs=4096`;
/** Backdates all pull times to 1970 in the agent's records, which are in the folder $0. */
const AGE = `sed -i -E 's/":[0-9]+/":1/g' "$0"/*.json`;

async function shell(host: LabHost, script: string, ...args: string[]): Promise<void> {
  const { code, stderr } = await host.exec(["sh", "-ec", script, ...args]);
  assert.equal(code, 0, stderr);
}

Deno.test("a node with a full disk refuses images by name, and cleans up by itself", async (t) => {
  await withFleetLab("full-disk", 3, async (lab) => {
    const [manager, full] = [lab.host("h1"), lab.host("h3")];
    // The agent and the engine share one disk. The mount needs no cleanup, because it disappears
    // with the host's mount namespace.
    const disk = full.layout.dataDir;
    await Promise.all([full.stop("agent"), full.stop("dockerd")]);
    await shell(full, 'mount -t tmpfs -o size=1g,mode=0700 small "$0"', disk);
    await full.startEngine({ settings: { "data-root": `${disk}/engine` } });
    await full.startAgent();
    await lab.form();

    const make = (host: LabHost, tag: string, bytes = 1) =>
      shell(host, IMPORT, `${APP}:${tag}`, String(bytes));
    const stored = (tag: string) => lab.get<ListedImage>("h1", `/fleet/images/app:${tag}`);
    const pinned = async (tag: string) => `${APP}@${(await stored(tag)).Digest}`;
    const isOnEngine = async (tag: string) =>
      (await full.docker(["image", "inspect", await pinned(tag)])).code === 0;
    const create = (tag: string) =>
      lab.fleet(
        ...["h1", "service", "create", "-d", "--name", tag, "--restart-delay", "1s"] as const,
        ...["--stop-grace-period", "0s", "--constraint", "node.hostname==h3", `${APP}:${tag}`],
      );

    // Push from h3 first, so that h3 also gets copies of the later images: the cluster prefers to
    // put a copy on a node that already stores an image of the same repository.
    await Promise.all([make(full, "first"), make(full, "refused"), make(manager, "next")]);
    await lab.docker("h3", "push", `${APP}:first`);
    await Promise.all(["unused", "by-hand", "previous", "current"].map(async (tag) => {
      await make(manager, tag, tag === "unused" ? 16_000_000 : 1);
      await lab.docker("h1", "push", `${APP}:${tag}`);
      if (tag === "current") return;
      await create(tag);
      await until(`${tag} runs`, async () => (await lab.running(tag)).length === 1);
    }));
    assert.deepEqual((await stored("current")).Nodes, ["h1", "h3"]);
    const [old] = await lab.running("previous");
    await lab.fleet("h1", "service", "update", "-d", "--image", `${APP}:current`, "previous");
    await until(
      "the new task runs",
      async () => (await lab.running("previous")).some(({ ID }) => ID !== old!.ID),
    );

    await full.stop("agent");
    await shell(full, AGE, `${disk}/images`);
    await full.startAgent();
    const byHand = await pinned("by-hand");
    await until("a pull by hand", async () => (await full.docker(["pull", byHand])).code === 0);
    await lab.fleet("h1", "service", "rm", "unused", "by-hand");
    await until("only one container is left", async () => {
      await full.docker(["container", "prune", "-f"]);
      return (await full.docker(["ps", "-aq"])).stdout.trim().split("\n").length === 1;
    });
    await shell(full, FILL, disk);

    await t.step("a push on another node stores its copies where they fit", async () => {
      await lab.docker("h1", "push", `${APP}:next`);
      assert.deepEqual((await stored("next")).Nodes, ["h1", "h2"]);
    });

    await t.step("a push on the full node fails with the node's name", async () => {
      const { code, stderr } = await lab.tryDocker("h3", ["push", `${APP}:refused`]);
      assert.notEqual(code, 0);
      assert.match(stderr, /the disk of h3 is full/);
    });

    await t.step("the doctor names what fills the disk", async () => {
      let stdout = "";
      // The node's cleanup can free room at any moment.
      await until("the doctor finds the disk full", async () => {
        await shell(full, '! cat /dev/zero >>"$0/more"', disk);
        ({ stdout } = await lab.try("h3", "doctor", "--local"));
        return /\b0% free/.test(stdout);
      });
      await shell(full, 'rm "$0/more"', disk);
      // The largest part comes first, and the cleanup changes the sizes.
      assert.match(stdout, /0% free .*; it holds .*\bimages \d+ MB/);
      assert.match(stdout, /0% free .*; it holds .*other files \d+ MB/);
      assert.match(stdout, /images: remove those that you do not need/);
    });

    await t.step("the node removes only the unused image, and starts a new task", async () => {
      // Disk usage stays above this threshold, so the cleanup considers every image.
      await lab.fleet("h1", "policy", "set", "--image-gc", "20%");
      await create("next");
      await lab.converged("next", 1, 60_000);
      const tags = ["unused", "by-hand", "previous", "current"];
      assert.deepEqual(await Promise.all(tags.map(isOnEngine)), [false, true, true, true]);
    });
  });
});

Deno.test("a push gets two copies while the leader's disk is full", async () => {
  await withFleetLab("full-leader", 3, async (lab) => {
    const leader = lab.host("h1");
    await leader.stop("agent");
    await shell(leader, 'mount -t tmpfs -o size=1g,mode=0700 small "$0"', leader.layout.dataDir);
    await leader.startAgent();
    await lab.form({ managers: 3 });
    await until("three voters", async () => {
      const { Tolerance = "" } = await lab.get<{ Tolerance?: string }>("h1", "/fleet/info");
      return Tolerance.includes("survives the loss of 1");
    });
    await shell(lab.host("h2"), IMPORT, `${APP}:1`, "1");
    await shell(leader, FILL, leader.layout.dataDir);
    // The leader cannot write its log, so another manager takes over during the push.
    await lab.docker("h2", "push", `${APP}:1`);
    const { Nodes } = await lab.get<ListedImage>("h2", "/fleet/images/app:1");
    assert.deepEqual(Nodes, ["h2", "h3"]);
  });
});

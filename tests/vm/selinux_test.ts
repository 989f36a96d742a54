/** Data without SELinux labels, as from a Debian machine, arrives under a kernel with SELinux. */
import assert from "node:assert/strict";
import { fromRoot } from "@/scripts/run.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { condaPrograms } from "../lab/support/conda_programs.ts";
import { needing } from "../support/needs.ts";
import { quickRepository } from "../support/quick_repository.ts";
import { leanImage } from "./support/lean_image.ts";
import { withVms } from "./support/vm_lab.ts";

/**
 * It forbids nothing, but under any policy the kernel labels new files and keeps their labels. The
 * kernel changes a label only if the policy has the file's class.
 */
const POLICY = `(handleunknown allow) (mls false)
(class process (transition dyntransition)) (class file ()) (class dir ()) (class lnk_file ())
(classorder (process file dir lnk_file))
(sid kernel) (sid security) (sid unlabeled) (sidorder (kernel security unlabeled))
(sensitivity s0) (sensitivityorder (s0)) (category c0) (categoryorder (c0))
(user u) (role object_r) (userrole u object_r) (userlevel u (s0)) (userrange u ((s0) (s0)))
(type any_t) (type data_t) (roletype object_r any_t) (roletype object_r data_t)
(context any (u object_r any_t ((s0) (s0))))
(sidcontext kernel any) (sidcontext security any) (sidcontext unlabeled any)
(fsuse xattr ext4 any) (allow any_t self (process (all)))
`;
const DATA_LABEL = "u:object_r:data_t";
const PASSWORD = "secret";
/** The emulated processor needs half a minute just to start the program. */
const ARRIVAL_MS = 480_000;

const CREATE_DATA = `mkdir -p source/db; echo rows >source/db/table; ln -s table source/db/link
  python3 -c 'import os; os.setxattr("source/db/table", "user.note", b"kept")'`;
const SHOW_DATA = `cat db/link; stat -c %C db db/table db/link
  python3 -c 'import os; print(os.getxattr("db/table", "user.note").decode())'`;

/** Files get no label until a policy is loaded. */
const PREPARE_MACHINE = `set -e
  modprobe loop; truncate -s 4G /tmp/disk; mkfs.ext4 -q /tmp/disk; mount -o loop /tmp/disk /srv
  cd /srv; ${CREATE_DATA}
  mount -t selinuxfs selinuxfs /sys/fs/selinux
  dd if=/mnt/host/policy of=/sys/fs/selinux/load bs=1M`;

/** Gives the machine its policy, its programs, and a backup of the data. */
async function fillShare(share: string): Promise<void> {
  // Debian 12 has an older restic, which leaves the attributes of a restored file alone.
  const programs = await condaPrograms(["restic"]);
  await Deno.copyFile(`${programs}/bin/restic`, `${share}/restic`);
  await Deno.copyFile(Deno.execPath(), `${share}/deno`);
  await Deno.writeTextFile(`${share}/policy.cil`, POLICY);
  await must(["secilc", "-o", "policy", "-f", "/dev/null", "policy.cil"], { cwd: share });
  await quickRepository(`${share}/repository`, PASSWORD);
  const backUp = `${CREATE_DATA}
    RESTIC_PASSWORD=${PASSWORD} ./restic --no-cache -r repository backup "$PWD/source"`;
  await must(["sh", "-ec", backUp], { cwd: share });
  const program = fromRoot("tests/vm/support/bring_data.ts");
  await must([Deno.execPath(), "bundle", "--quiet", "-o", `${share}/bring.js`, program]);
}

needing("micromamba").test("data arrives under SELinux, with its folder's label", async (t) => {
  const share = await Deno.makeTempDir();
  try {
    await fillShare(share);
    const image = async () => ({ ...await leanImage(), kernelArguments: "security=selinux" });
    await withVms({ count: 1, share, image }, async ({ machines }) => {
      const machine = machines[0]!;
      await machine.must(PREPARE_MACHINE);
      const plain = await machine.run("rsync -aX /srv/source/ /srv/plain");
      assert.match(plain.stderr, /removexattr.*security\.selinux.* failed/);

      const sources = { local: "/srv/source", restic: `${share}/source`, patch: "/srv/source" };
      for (const [way, source] of Object.entries(sources)) {
        await t.step(`by ${way}`, async () => {
          const script = `set -e
            mkdir -p /srv/${way}/work /srv/${way}/data; cd /srv/${way}; chcon ${DATA_LABEL} data
            export PATH=/mnt/host:$PATH
            export RESTIC_REPOSITORY=/mnt/host/repository RESTIC_PASSWORD=${PASSWORD}
            deno run -A /mnt/host/bring.js ${way} ${source} $PWD/work $PWD/data
            cd data; ${SHOW_DATA}`;
          const shown = await machine.must(script, { timeoutMs: ARRIVAL_MS });
          assert.equal(shown, `rows\n${`${DATA_LABEL}\n`.repeat(3)}kept\n`);
        });
      }
    });
  } finally {
    await Deno.remove(share, { recursive: true });
  }
});

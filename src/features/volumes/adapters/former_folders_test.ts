import assert from "node:assert/strict";
import { needing } from "../../../../tests/support/needs.ts";
import { must } from "../../../adapters/lab_hosts/process.ts";
import { hasFormerFiles } from "./former_folders.ts";

const CASES = [
  ["data", "echo more >>data/rows", false],
  ["data", "mv data old; cp -a old data", true],
  ["data", "rm -r data; mkdir data; touch data/built", false],
  ["data/rows", "sed -i s/a/b/ data/rows", false],
  ["data/rows", "mv data/rows old; touch -d yesterday data/rows", true],
] as const;

needing("mount rights").test(
  "a process with files that their path no longer leads to is found",
  async () => {
    for (const [name, change, expected] of CASES) {
      const root = await Deno.realPath(await Deno.makeTempDir());
      const script =
        `mkdir data; echo a >data/rows; cp -a ${name} target; mount --bind ${name} target
      read pid rest </proc/self/stat; echo $pid; read end`;
      const child = new Deno.Command("unshare", {
        ...{ args: ["--mount", "sh", "-ec", script], cwd: root },
        ...{ stdin: "piped", stdout: "piped" },
      }).spawn();
      const output = child.stdout.getReader();
      try {
        const pid = Number(new TextDecoder().decode((await output.read()).value));
        await must(["sh", "-ec", `cd ${root}; ${change}`]);
        assert.equal(
          await hasFormerFiles(pid, `${root}/target`, `${root}/${name}`),
          expected,
          change,
        );
      } finally {
        await Promise.all([child.stdin.close(), output.cancel(), child.status]);
        await Deno.remove(root, { recursive: true });
      }
    }
  },
);

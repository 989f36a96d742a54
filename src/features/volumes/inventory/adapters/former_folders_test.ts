import assert from "node:assert/strict";
import { needing } from "@/tests/support/needs.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { hasFormerFiles } from "./former_folders.ts";

/** The data's path, what the process mounts, what happens afterwards, and whether that hides files. */
const CASES = [
  ["data", "data", "echo more >>data/rows", false],
  ["data", "data", "mv data old; cp -a old data", true],
  ["data", "data", "rm -r data; mkdir data; touch data/built", false],
  ["data/rows", "data/rows", "sed -i s/a/b/ data/rows", false],
  ["data/rows", "data/rows", "touch -d yesterday saved; mv saved data/rows", false],
  ["data/rows", "data/rows", "sed -i s/a/b/ data/rows; touch -d tomorrow $mounted", true],
  ["data/rows", "data/rows", "mv data/rows old; touch -d yesterday data/rows", true],
  ["data", "data/a part", "true", false],
  ["data", "data/rows", "touch -d tomorrow $mounted", false],
  ["data", "data/a part", "mv data old; cp -a old data", true],
] as const;

needing("mount rights").test(
  "a process with files that their path no longer leads to is found",
  async () => {
    for (const [name, source, change, expected] of CASES) {
      const root = await Deno.realPath(await Deno.makeTempDir());
      const script = `mkdir -p 'data/a part'; echo a | tee data/rows >'data/a part/rows'
      cp -a '${source}' target; mount --bind '${source}' target; ln -s ${root}/target link
      read pid rest </proc/self/stat; echo $pid; read end`;
      const child = new Deno.Command("unshare", {
        ...{ args: ["--mount", "sh", "-ec", script], cwd: root },
        ...{ stdin: "piped", stdout: "piped" },
      }).spawn();
      const output = child.stdout.getReader();
      try {
        const pid = Number(new TextDecoder().decode((await output.read()).value));
        await must(["sh", "-ec", `cd ${root}; mounted=/proc/${pid}/root${root}/target; ${change}`]);
        for (const target of ["target", "link"]) {
          assert.equal(
            await hasFormerFiles(pid, `${root}/${target}`, `${root}/${name}`),
            expected,
            `${source} at ${target}: ${change}`,
          );
        }
      } finally {
        await Promise.all([child.stdin.close(), output.cancel(), child.status]);
        await Deno.remove(root, { recursive: true });
      }
    }
  },
);

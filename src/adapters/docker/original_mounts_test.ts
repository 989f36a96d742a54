import assert from "node:assert/strict";
import { faultLogger } from "@/tests/support/fault_logger.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { secretFilesLabel, textFrom } from "./container_text.ts";
import type { Inspection } from "./inspection.ts";
import { LABEL } from "./labels.ts";
import { withOriginals } from "./original_mounts.ts";

const ID = "t".repeat(25);

function project() {
  const top = Deno.makeTempDirSync();
  const [Source, copy] = [`${top}/key`, `${top}/${ID}/secret-${ID}-0`];
  Deno.mkdirSync(`${top}/${ID}`);
  Deno.writeTextFileSync(copy, "old-word");
  Deno.writeTextFileSync(Source, "new-word", { mode: 0o600 });
  const mounted = async ({ NeedsReadable = false, relabel = false } = {}) => {
    const Originals = { NodeID: "n", Files: [{ Source, Target: "/key" }], NeedsReadable };
    const task = { ...makeTask(ID), NodeID: "n", Originals };
    const copies = [{ source: copy, target: "/key", relabel }];
    return (await withOriginals(task, copies, faultLogger()))[0]!;
  };
  const remove = () => Deno.removeSync(top, { recursive: true });
  return { Source, copy, mounted, [Symbol.dispose]: remove };
}

Deno.test("the copy serves where the container could not read the original", async () => {
  using files = project();
  const { Source, copy, mounted } = files;
  assert.equal((await mounted()).source, Source);
  assert.equal((await mounted({ relabel: true })).source, copy);
  assert.equal((await mounted({ NeedsReadable: true })).source, copy);
  Deno.chmodSync(Source, 0o644);
  assert.equal((await mounted({ NeedsReadable: true })).source, Source);
  Deno.removeSync(Source);
  assert.equal((await mounted()).source, copy);
  Deno.mkdirSync(Source);
  assert.equal((await mounted()).source, copy);
});

Deno.test("messages hide the old and the new text of a secret in place", async () => {
  using files = project();
  const label = secretFilesLabel([await files.mounted()]);
  const shown = (id: string) => {
    const Config = { Labels: { ...label, [LABEL.taskId]: id } };
    const container = { Config, Mounts: [{ Source: files.Source }] } as unknown as Inspection;
    return textFrom(container, "not old-word or new-word");
  };
  assert.match(shown(ID), /^not (?!.*word)/);
  assert.match(shown("other"), /old-word or new-word/, "the label opens no other task's files");
});

Deno.test("a service that has run on copies is not shown a .git", async () => {
  using files = project();
  const { Source, copy, mounted } = files;
  for (const path of [Source, copy]) {
    Deno.removeSync(path);
    Deno.mkdirSync(`${path}/theme`, { recursive: true });
    Deno.chmodSync(path, 0o755);
  }
  for (const git of [".git", "theme/.git"]) {
    assert.equal((await mounted({ NeedsReadable: true })).source, Source);
    Deno.mkdirSync(`${Source}/${git}`);
    assert.equal((await mounted({ NeedsReadable: true })).source, copy);
    assert.equal((await mounted()).source, Source);
    Deno.removeSync(`${Source}/${git}`);
  }
});

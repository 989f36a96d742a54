import assert from "node:assert/strict";
import { faultLogger } from "@/tests/support/fault_logger.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { packedFolder } from "@/tests/support/packed_folder.ts";
import { partTarget } from "../../model/project_files/packed_files.ts";
import { ProjectMounts } from "./project_mounts.ts";

function node() {
  const top = Deno.realPathSync(Deno.makeTempDirSync());
  const [uploads, aside] = [`${top}/stacks/shop/uploads`, `${top}/stacks/_aside/shop`];
  const task = makeTask("t1", {
    container: {
      Mounts: [{ Type: "bind", Source: uploads, Target: "/u" }],
      Secrets: [{ SecretID: "s1", File: { Name: partTarget("/u", 0) } }],
    },
  });
  const mounts = new ProjectMounts(top, faultLogger(), `${top}/stacks`);
  const root = { uid: Deno.uid()!, gid: Deno.gid()! };
  return {
    top,
    uploads,
    aside,
    deploy: (files: Record<string, string>, mode?: number) =>
      mounts.prepare(task, { secret: () => packedFolder(files, mode), root }),
    setAside: () => namesIn(aside).map((name) => textsIn(`${aside}/${name}/uploads`)),
    [Symbol.dispose]: () => Deno.removeSync(top, { recursive: true }),
  };
}

const namesIn = (folder: string) => [...Deno.readDirSync(folder)].map(({ name }) => name);
const textsIn = (folder: string) =>
  Object.fromEntries(
    namesIn(folder).map((name) => [name, Deno.readTextFileSync(`${folder}/${name}`)]),
  );

Deno.test("removed and replaced files are set aside once, where only root can read", async () => {
  using host = node();
  await host.deploy({ gone: "1", changed: "1", same: "1", written: "1" });
  Deno.writeTextFileSync(`${host.uploads}/written`, "own");
  for (const mode of [0o600, 0o644]) await host.deploy({ changed: "2", same: "1" }, mode);
  assert.deepEqual(textsIn(host.uploads), { changed: "2", same: "1", written: "own" });
  assert.deepEqual(host.setAside(), [{ gone: "1", changed: "1" }]);
  assert.equal(Deno.statSync(host.aside).mode! & 0o777, 0o700);
});

Deno.test("a delivery that stopped before its record is repeated without loss", async () => {
  using host = node();
  await host.deploy({ gone: "1", changed: "1" });
  const record = `${host.top}/delivered/${namesIn(`${host.top}/delivered`)[0]}`;
  const before = Deno.readFileSync(record);
  await host.deploy({ changed: "2" });
  Deno.writeFileSync(record, before);
  Deno.removeSync(`${host.uploads}/changed`);
  await host.deploy({ changed: "2" });
  assert.deepEqual(textsIn(host.uploads), { changed: "2" });
  assert.deepEqual(host.setAside(), [{ gone: "1", changed: "1" }]);
});

Deno.test("at the limit, a delivery is refused and the running version still starts", async () => {
  using host = node();
  await host.deploy({ a: "1" });
  for (let i = 0; i < 1_000; i++) Deno.mkdirSync(`${host.aside}/${i}`, { recursive: true });
  await assert.rejects(host.deploy({}), /_aside\/shop is full/);
  await host.deploy({ a: "1" });
  assert.deepEqual(textsIn(host.uploads), { a: "1" });
});

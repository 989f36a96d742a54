import assert from "node:assert/strict";
import { CliCluster } from "@/tests/support/cli_cluster.ts";

const file = (version: number) => `# ${version}\nservices: {web: {image: "nginx:${version}"}}\n`;

/** A cluster with the versions 1 to 3 of the stack shop. */
async function withVersions(): Promise<CliCluster> {
  const cluster = new CliCluster();
  for (const version of [1, 2, 3]) {
    const { code, err } = await cluster.fleet("stack deploy -c - shop", { stdin: file(version) });
    assert.equal(code, 0, err);
  }
  cluster.writes.length = 0;
  return cluster;
}

const imageOf = (cluster: CliCluster) =>
  cluster.service("shop_web")?.Spec.TaskTemplate?.ContainerSpec?.Image;

Deno.test("the history lists versions with their authors, and prints one", async () => {
  await using cluster = await withVersions();
  const { out } = await cluster.fleet("stack history shop");
  assert.match(out, /^VERSION +DEPLOYED +BY +RESULT +WARNINGS\n3 +\S.* ago +test +converged/);
  assert.equal((await cluster.fleet("stack history shop 2")).out, file(2));
  assert.equal((await cluster.fleet("stack history shop x")).code, 2);
});

Deno.test("an edited file is planned, then deployed", async () => {
  await using cluster = await withVersions();
  const command = "stack edit --yes --detach shop";
  const same = await cluster.fleet(command);
  assert.equal(same.out, "The file is unchanged.\n");
  assert.deepEqual(cluster.writes, []);
  const { out, code } = await cluster.fleet(command, { edit: () => file(4) });
  assert.equal(code, 0);
  assert.match(out, /^service shop_web: replaces 1 task.*nginx:4\n.*Deployed shop, version 4\n$/s);
  assert.equal(imageOf(cluster), "nginx:4");
  assert.equal((await cluster.fleet("stack history shop 4")).out, file(4));
});

Deno.test("an edited file that is not deployed stays in the working directory", async () => {
  await using cluster = await withVersions();
  const edit = (text: string) => `${text}x: 1\n`;
  const { code, err, env } = await cluster.fleet("stack edit shop", { edit });
  assert.equal(code, 1);
  assert.match(err, /compose\.yaml:3/);
  assert.match(err, /Your text is in \/work\/shop\.edited\.yaml/);
  // The suggested command omits the folder, because a shell would split a path that contains
  // spaces.
  assert.match(err, /VISUAL="cp shop\.edited\.yaml" fleet stack edit shop$/m);
  const kept = new TextDecoder().decode(env.written["/work/shop.edited.yaml"]);
  assert.equal(kept, edit(file(3)));
  const files = { "/work/shop.edited.yaml": kept };
  const second = await cluster.fleet("stack edit shop", { edit, files });
  assert.deepEqual(Object.keys(second.env.written), ["/work/shop.edited-2.yaml"]);
});

Deno.test("a rollback deploys the version before, or the one that is named", async () => {
  await using cluster = await withVersions();
  await cluster.fleet("stack rollback --yes --detach shop");
  assert.equal(imageOf(cluster), "nginx:2");
  await cluster.fleet("stack rollback --to 1 --yes --detach shop");
  assert.equal(imageOf(cluster), "nginx:1");
});

Deno.test("the history calls a rollback a rollback, and JSON keeps the plain author", async () => {
  await using cluster = await withVersions();
  await cluster.fleet("stack rollback --yes --detach shop");
  const history = async (flags = "") => (await cluster.fleet(`stack history ${flags}shop`)).out;
  assert.match(await history(), /\n4 .* ago +test, as a rollback +\w.*\n3 .* ago +test +conv/);
  assert.match(await history("--log "), /^Version 4, .* by test, as a rollback: /);
  assert.equal(JSON.parse((await history("--format json ")).split("\n")[0]!).Author, "test");
});

Deno.test("a busy app ends every deployment with 1, because the command line is right", async () => {
  await using cluster = await withVersions();
  cluster.api.write((tx) =>
    tx.update("service", { ...cluster.service("shop_web")!, Hold: "stopped" })
  );
  for (const line of ["rollback shop", "edit shop", "deploy -c - shop"]) {
    const { code, err } = await cluster.fleet(`stack ${line}`, {
      stdin: file(4),
      edit: () => file(4),
    });
    assert.equal(code, 1, `${line}: ${err}`);
    assert.match(err, /wait for that/);
  }
});

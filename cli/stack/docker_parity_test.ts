import assert from "node:assert/strict";
import { specOf } from "@/src/model/networks/create_request.ts";
import { withCurrentIds } from "@/src/features/stacks/writes/core/writes.ts";
import { CliCluster } from "@/tests/support/cli_cluster.ts";
import { meaning, type Written } from "@/tests/support/stack_recorder.ts";

const FOLDER = new URL("../testdata/stack/", import.meta.url);

/**
 * Returns the contents of the files in `FOLDER`. Each file is listed under its name and under its
 * path in `/work`, the fake environment's working directory.
 */
function files(): Record<string, string> {
  const out: Record<string, string> = {};
  for (const { name } of Deno.readDirSync(FOLDER)) {
    const text = Deno.readTextFileSync(new URL(name, FOLDER));
    out[name] = text;
    out[`/work/${name}`] = text;
  }
  return out;
}

/** Creates the objects that `full.yaml` declares as external. */
const EXTERNAL = ["secret create real_s2 -", "config create real_c2 -"];

/** The writes of a deployment, in the form of the requests that Docker's client would send. */
async function deployed(...composeFiles: string[]): Promise<Written[]> {
  await using cluster = new CliCluster({ networks: [{ Name: "host", Scope: "host" }] });
  for (const command of EXTERNAL) await cluster.fleet(command, { stdin: "x" });
  const flags = composeFiles.flatMap((file) => ["-c", file]);
  const { code, err } = await cluster.fleet(
    ["stack", "deploy", "--resolve-image", "never", "--detach", ...flags, "shop"],
    { files: files(), variables: { HOSTVAR: "hv", HOME: "/root" } },
  );
  assert.equal(code, 0, err);
  const recordedId = (kind: "secret" | "config", id: string) =>
    `id-${cluster.api.store.get(kind, id)!.Spec.Name}`;
  return cluster.writes.map((write) => {
    const { method, args } = withCurrentIds(cluster.api.store, write);
    const text = JSON.stringify((args as { spec: unknown }).spec)
      .replace(/(?<="SecretID":")\w+/g, (id) => recordedId("secret", id))
      .replace(/(?<="ConfigID":")\w+/g, (id) => recordedId("config", id));
    return { path: `/${method.replace(".", "s/")}`, body: JSON.parse(text) as Written["body"] };
  }).sort((a, b) => `${a.path} ${a.body.Name}` < `${b.path} ${b.body.Name}` ? -1 : 1);
}

/**
 * Removes the intended differences between fleet's requests and those of Docker's client. The
 * requests differ because fleet supports some compose keys that Docker's client silently ignores.
 */
function withoutIntended(written: readonly Written[]): unknown {
  return written.map((each) => {
    const copy = structuredClone(each) as {
      body: {
        Name: string;
        Labels?: Record<string, string>;
        TaskTemplate?: {
          Networks: { Aliases: string[] }[];
          ContainerSpec: Record<string, unknown> & { Mounts?: Mount[] };
        };
      };
    };
    const container = copy.body.TaskTemplate?.ContainerSpec;
    // fleet honours depends_on and stores it in the cluster.
    delete copy.body.Labels?.["io.fleet.depends-on"];
    if (container && copy.body.Name === "shop_web") {
      delete container["OomScoreAdj"];
      for (const key of ["domainname", "expose"]) {
        delete (container["Labels"] as Record<string, string>)[`io.fleet.setting.${key}`];
      }
      // Docker ignores the address of a port, and container_name.
      delete (container["Labels"] as Record<string, string>)["fleet.ports"];
      for (const use of copy.body.TaskTemplate!.Networks) {
        if (use.Aliases.at(-2) === "w") use.Aliases.splice(-2, 1);
      }
      // Docker ignores tmpfs mounts in the short syntax. In the long syntax, it ignores `mode`.
      container.Mounts = container.Mounts?.filter((mount) => mount.Target !== "/run") ?? [];
      for (const mount of container.Mounts) delete mount.TmpfsOptions?.Mode;
    }
    return { path: each.path, body: meaning(copy.body) };
  });
}

interface Mount {
  Target: string;
  TmpfsOptions?: { Mode?: number };
}

const CASES: Readonly<Record<string, string[]>> = {
  full: ["full.yaml"],
  merged: ["base.yaml", "over.yaml"],
};

for (const [name, composeFiles] of Object.entries(CASES)) {
  Deno.test(`stack deploy sends what Docker's client sends: ${name}`, async () => {
    const recorded = JSON.parse(Deno.readTextFileSync(new URL(`${name}.docker.json`, FOLDER)));
    // The API turns Docker's request for a network into a spec.
    for (const one of recorded) {
      if (one.path === "/networks/create") one.body = meaning(specOf(one.body));
    }
    assert.deepEqual(withoutIntended(await deployed(...composeFiles)), recorded);
  });
}

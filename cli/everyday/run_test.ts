import assert from "node:assert/strict";
import { FakeAgent, refusal } from "../testing/fake_agent.ts";
import { runFleet } from "../testing/fake_environment.ts";
import { answerFixture, NODES, SELF } from "../testing/fixture.ts";

interface Sent {
  readonly Name: string;
  readonly TaskTemplate: {
    readonly ContainerSpec: {
      readonly Mounts?: unknown;
      readonly Args?: readonly string[];
      readonly Env?: readonly string[];
    };
    readonly Placement?: { readonly Constraints?: readonly string[] };
  };
  readonly EndpointSpec?: { readonly Ports?: readonly { readonly TargetPort: number }[] };
}

/** Returns the request that `fleet run -d --no-resolve-image WORDS` sends. */
async function sentBy(...words: string[]): Promise<Sent> {
  await using agent = new FakeAgent(answerFixture);
  const { code, err } = await runFleet(["run", "-d", "--no-resolve-image", ...words], {
    host: agent.host,
  });
  assert.deepEqual([code, err], [0, ""], words.join(" "));
  return agent.writes[0]!.body as Sent;
}

Deno.test("run accepts its flags after the image, in every spelling", async () => {
  const node = NODES[2]!;
  const forms = [
    ["nginx", "-r", "web", "--node", "h2", "-e", "A=b", "-p", "8080:80"],
    ["nginx", "-r=web", "--node=h2", "-e=A=b", "-p8080:80"],
    ["-r", "web", "nginx", "--node", "h2", "--env", "A=b", "--publish=8080:80", "--"],
  ];
  for (const words of forms) {
    const { Name, TaskTemplate, EndpointSpec } = await sentBy(...words);
    assert.equal(Name, "web");
    assert.deepEqual(TaskTemplate.Placement?.Constraints, [`node.id==${node.ID}`]);
    assert.deepEqual(TaskTemplate.ContainerSpec.Env, ["A=b"]);
    assert.equal(EndpointSpec?.Ports?.[0]?.TargetPort, 80);
    assert.equal(TaskTemplate.ContainerSpec.Args, undefined, words.join(" "));
  }
});

Deno.test("unknown flags and everything after -- go to the container", async () => {
  const cases: readonly (readonly [string[], string[]])[] = [
    [["redis", "-r", "x", "--maxmemory", "1gb", "-e", "a"], ["--maxmemory", "1gb", "-e", "a"]],
    [["alpine", "-r", "x", "sh", "-c", "env", "-p", "1"], ["sh", "-c", "env", "-p", "1"]],
    [["alpine", "-r", "x", "--", "-e", "--", "y"], ["-e", "--", "y"]],
    [["alpine", "--", "-r", "y"], ["-r", "y"]],
    [["alpine", "-xe", "y"], ["-xe", "y"]],
  ];
  for (const [words, args] of cases) {
    assert.deepEqual((await sentBy(...words)).TaskTemplate.ContainerSpec.Args, args);
  }
  const help = await runFleet(["run", "nginx", "--help"]);
  assert.match(help.out, /^Usage: fleet run \[options\] IMAGE \[options\]/);
});

Deno.test("outside a cluster, run prints only that the node is not a manager", async () => {
  await using agent = new FakeAgent(() => refusal(503, "This node is not a swarm manager."));
  const { code, err } = await runFleet(["run", "nginx"], { host: agent.host });
  assert.deepEqual(
    [code, err],
    [1, "Error response from daemon: This node is not a swarm manager.\n"],
  );
});

Deno.test("run -v mounts a volume, and leaves the container's own -v to it", async () => {
  const Mounts = [{ Type: "volume", Source: "db", Target: "/a,b", ReadOnly: true }];
  for (const words of ["-v db:/a,b:ro app", "app -v db:/a,b:ro", "app --volume=db:/a,b:ro"]) {
    const { ContainerSpec, Placement } = (await sentBy(...words.split(" "))).TaskTemplate;
    assert.deepEqual([ContainerSpec.Mounts, Placement?.Constraints], [Mounts, undefined]);
  }
  for (const args of [["-v"], ["-vv"], ["-v", "2"], ["-v", "https://a.test"], ["--volume", "9"]]) {
    assert.deepEqual((await sentBy("app", ...args)).TaskTemplate.ContainerSpec.Args, args);
  }
});

Deno.test("run -v keeps a service with a path on this node, and refuses unclear mounts", async () => {
  await using agent = new FakeAgent(answerFixture);
  const run = (words: string) =>
    runFleet(`run -d --no-resolve-image ${words} app`.split(" "), { host: agent.host });
  for (const words of ["-v /data", "-v a:b", "-v a/b:/c", "-v a:/b:r", "--node h2 -v ./a:/b"]) {
    assert.equal((await run(words)).code, 2, words);
  }
  assert.match((await run("-v ./db:/data")).err, /runs only on h1/);
  const { ContainerSpec, Placement } = (agent.writes[0]!.body as Sent).TaskTemplate;
  assert.deepEqual(Placement?.Constraints, [`node.id==${SELF}`]);
  assert.deepEqual(ContainerSpec.Mounts, [{
    Type: "bind",
    Source: "/work/db",
    Target: "/data",
    BindOptions: { CreateMountpoint: true },
  }]);
});

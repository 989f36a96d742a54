import assert from "node:assert/strict";
import { FakeAgent } from "../testing/fake_agent.ts";
import { FakeEnvironment } from "../testing/fake_environment.ts";
import { runCli } from "../main.ts";

const ANSWERS: Readonly<Record<string, unknown>> = {
  "/services": [],
  "/nodes": [],
};

async function withCli(
  run: (cli: (...argv: string[]) => Promise<{ code: number; out: string; err: string }>) => Promise<
    void
  >,
  variables: Record<string, string> = {},
): Promise<FakeEnvironment> {
  const env = new FakeEnvironment({ variables: { HOME: "/home/ann", ...variables } });
  await run(async (...argv) => {
    const [out, err] = [env.out.text.length, env.err.text.length];
    const code = await runCli(argv, env);
    return { code, out: env.out.text.slice(out), err: env.err.text.slice(err) };
  });
  return env;
}

Deno.test("contexts are created, used, listed and removed", async () => {
  const env = await withCli(async (cli) => {
    assert.equal((await cli("context", "create", "lab", "--host", "unix:///lab.sock")).code, 0);
    const again = await cli("context", "create", "lab", "--host", "unix:///x");
    assert.match(again.err, /context "lab" already exists/);
    assert.match(
      (await cli("context", "create", "a b", "--host", "unix:///x")).err,
      /"a b" is not a valid context name/,
    );
    assert.match((await cli("context", "create", "c", "--host", "nowhere")).err, /ssh:\/\/user/);
    assert.match((await cli("context", "use", "leb")).err, /the contexts are default, lab/);
    assert.equal((await cli("context", "use", "lab")).out, "lab\n");
    assert.equal((await cli("context", "show")).out, "lab\n");
    assert.match((await cli("context", "ls")).out, /^lab \* +unix:\/\/\/lab\.sock$/m);
    assert.match((await cli("context", "rm", "lab")).err, /in use/);
    await cli("context", "use", "default");
    assert.equal((await cli("context", "rm", "lab")).out, "lab\n");
  });
  assert.deepEqual(Object.keys(env.written), ["/home/ann/.config/fleet/contexts.json"]);
});

Deno.test("a command uses the current context unless a flag names another", async () => {
  await using one = new FakeAgent(({ path }) => ANSWERS[path]);
  await using two = new FakeAgent(({ path }) => ANSWERS[path]);
  await withCli(async (cli) => {
    await cli("context", "create", "one", "--host", one.host);
    await cli("context", "create", "two", "--host", two.host);
    await cli("context", "use", "one");
    await cli("service", "ls");
    assert.deepEqual([one.requests.length > 0, two.requests.length > 0], [true, false]);
    await cli("--context", "two", "service", "ls");
    assert(two.requests.length > 0);
    const before = two.requests.length;
    await cli("-H", two.host, "service", "ls");
    assert(two.requests.length > before);
  });
});

Deno.test("a command with an ssh:// host uses a tunnel", async () => {
  await using agent = new FakeAgent(({ path }) => ANSWERS[path]);
  const env = await withCli(async (cli) => {
    assert.equal((await cli("-H", "ssh://ann@far:2222", "service", "ls")).code, 0);
    assert.match((await cli("-H", "ssh://-oProxyCommand=x", "service", "ls")).err, /invalid host/);
  }, { TUNNEL: agent.host });
  assert.deepEqual(env.tunnels, ["ann@far:2222"]);
  assert(agent.requests.length > 0);
});

Deno.test("errors and fleet info name the machine behind a tunnel, not the tunnel's socket", async () => {
  await withCli(async (cli) => {
    const { err } = await cli("-H", "ssh://ann@far", "service", "ls");
    assert.match(err, /^error: cannot reach a fleet agent at ssh:\/\/ann@far: check the address/);
  }, { TUNNEL: "unix:///nowhere/tunnel.sock" });
  await using agent = new FakeAgent(({ path }) => path === "/info" ? { Name: "far" } : undefined);
  await withCli(async (cli) => {
    assert.match((await cli("-H", "ssh://ann@far", "info")).out, /^Agent:\tssh:\/\/ann@far$/m);
  }, { TUNNEL: agent.host });
});

Deno.test("an unreachable current context can be left, and local commands do not need it", async () => {
  const env = await withCli(async (cli) => {
    const far = ["--host", "tcp://far:2376", "--cert-path", "/gone"];
    assert.equal((await cli("context", "create", "far", ...far)).code, 0);
    await cli("context", "create", "office", "--host", "ssh://root@office");
    assert.deepEqual(await cli("context", "use", "far"), { code: 0, out: "far\n", err: "" });
    assert.match((await cli("service", "ls")).err, /cannot read \/gone\/ca\.pem/);
    for (const local of [["version"], ["completion", "bash"], ["context", "ls"], ["lab", "up"]]) {
      const { code, err } = await cli(...local);
      assert.deepEqual([code, err], [0, ""], local.join(" "));
    }
    assert.deepEqual(await cli("context", "use", "office"), { code: 0, out: "office\n", err: "" });
    assert.deepEqual(await cli("context", "use", "default"), {
      code: 0,
      out: "default\n",
      err: "",
    });
  });
  assert.deepEqual(env.tunnels, []);
});

Deno.test("a context's folder of certificates is found from every working directory", async () => {
  const env = await withCli(async (cli) => {
    await cli("context", "create", "far", "--host", "tcp://far:2376", "--cert-path", "certs");
  });
  const [file] = Object.values(env.written);
  const { contexts } = JSON.parse(new TextDecoder().decode(file));
  assert.equal(contexts.far.certPath, "/work/certs");
});

Deno.test("context ls marks the context of FLEET_CONTEXT, as context show prints it", async () => {
  await withCli(async (cli) => {
    await cli("context", "create", "lab", "--host", "unix:///lab.sock");
    assert.equal((await cli("context", "show")).out, "lab\n");
    const { out } = await cli("context", "ls");
    assert.match(out, /^lab \* /m);
    assert.doesNotMatch(out, /default \*/);
  }, { FLEET_CONTEXT: "lab" });
});

Deno.test("a file of contexts that cannot be read is an error, and stays as it is", async () => {
  const file = "/home/ann/.config/fleet/contexts.json";
  const run = async (files: Record<string, string>, ...argv: string[]) => {
    const env = new FakeEnvironment({ variables: { HOME: "/home/ann" }, files });
    env.readFile = () => Promise.reject(new Deno.errors.PermissionDenied("permission denied"));
    return { code: await runCli(argv, env), err: env.err.text, written: Object.keys(env.written) };
  };
  for (const argv of [["show"], ["create", "lab", "--host", "unix:///lab.sock"]]) {
    const { code, err, written } = await run({ [file]: "{}" }, "context", ...argv);
    assert.deepEqual([code, written], [2, []], argv.join(" "));
    assert.match(err, /cannot read \/home\/ann\/.config\/fleet\/contexts.json: permission denied/);
  }
  // A file in an inaccessible folder looks like a missing file, which means "no contexts".
  assert.equal((await run({}, "context", "show")).code, 0);
});
